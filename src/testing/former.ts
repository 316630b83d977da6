/**
 * The titles that cases had in earlier releases, each with the current title of its case, or null if the suite no
 * longer has the case. They remain valid in `skip`, so that existing test files keep working.
 */
export const formerTitles: Readonly<Record<string, string | null>> = {
  'a free lock is taken, and free again after the release':
    'acquire grants a free lock, and release frees it',
  'two names are independent': 'locks with different names are independent',
  'a second holder is refused, and that changes neither the holder nor its life':
    'acquire refuses a second token, and leaves the holder and the expiry unchanged',
  'taken again at once after a release, ten times':
    'a lock can be acquired immediately after each release',
  'released twice: harmless, and the next holder keeps the lock':
    'a repeated release returns false, and the next holder keeps the lock',
  'of many attempts at the same moment one wins':
    'exactly one of many concurrent calls of tryAcquire gets the lock',
  'a token that holds the lock is granted again, with the same fence':
    'a repeated acquire by the holder is granted, with the same fence',
  'tokens that differ in one digit are two holders':
    'tokens that differ in only one digit are told apart',
  'only the owner extends or releases, and a free lock stays free':
    'extend and release return false and change nothing, unless the token holds the lock',
  'fences strictly grow from holder to holder, or there are none':
    'each holder gets a higher fence than the last, or none if the store has no fences',
  'any text is a name, and different texts are different locks':
    'any string works as a name, and different strings name different locks',
  'names that begin with NUL, the library’s own, are locks apart from all others':
    'names that begin with NUL work, and each names a different lock',
  'the shortest life is rounded up to what the store can represent, and ends':
    'a lock with a ttl of 1 ms is granted, and expires',
  'the longest life that the store names is possible':
    'a lock can be acquired and extended for maxTtl, or for ten years without maxTtl',
  'without renewal: free after the ttl, and never before the deadline of the lease':
    'a lock that is not renewed expires after its ttl, and no earlier',
  'released after it expired, while another holds: the other keeps the lock':
    'releasing an expired lease does not take the lock from its next holder',
  'an expired lock is nobody’s, also before another takes it: not extended, not released':
    'extend and release return false for an expired lock, even if nobody has taken it since',
  'an extension sets the whole ttl from now, up or down, and adds nothing':
    'extend sets the expiry to ttl from now, even if that shortens the lease',
  'an extension after the expiry fails and creates nothing':
    'extend does not recreate an expired lock',
  'an extension after a theft fails, and the thief notices nothing':
    'extend fails if another token has taken the lock, and leaves the expiry unchanged',
  'asked for again by its holder, with a longer ttl, a lock lapses when it would have':
    'a repeated acquire by the holder does not shorten the lease, which still expires',
  'a repeated acquire by the holder keeps the expiry, even with a longer ttl':
    'a repeated acquire by the holder does not shorten the lease, which still expires',
  'an extension that is repeated in the same moment finds the lock ours':
    'extend returns true for the holder, even if the expiry stays the same',
  'many ask at once for a lock that nobody has ever held: one is granted':
    'exactly one of many concurrent requests gets a new lock',
  'many ask at once for a lock that was released: one is granted':
    'exactly one of many concurrent requests gets a released lock',
  'many ask at once for a lock whose life has ended: one is granted':
    'exactly one of many concurrent requests gets an expired lock',
  'a free lock is taken at once, a taken one when the other releases':
    'a waiter gets a free lock at once, and a held lock after its release',
  'a lock that expires without a release is taken then':
    'a waiter gets the lock soon after it expires',
  'a wait ends within its bound, and leaves nothing':
    'a wait times out on time, and does not block the lock afterwards',
  'who watches is woken by a release, and no longer once the watch is disposed of':
    'a release wakes a watcher until its watch is disposed of',
  'who begins to watch a lock that is held is woken by its release, without having asked':
    'a release wakes a watcher that began while the lock was held, and never called acquire',
  'a lock that was watched before anybody held it is granted to whoever could wait for it':
    'acquire with patience grants a new lock, even if it is already watched',
  'those who wait are served in the order in which they began to wait':
    'waiters get the lock in the order in which they joined the queue',
  'whoever releases and wants the lock again goes behind those who wait':
    'a holder that releases and asks again goes to the end of the queue',
  'whoever leaves gives up its place, and the next is served at once':
    'a waiter that aborts does not block the next waiter',
  'those in front died: whoever is behind them is served soon after a release':
    'a waiter behind dead waiters gets the lock soon after a release',
  'those in front died with the holder: whoever is behind them is served soon after its life':
    'a waiter behind dead waiters gets the lock soon after it expires',
  'those in front leave: whoever is first now is served when the life of the holder ends':
    'a waiter gets the lock soon after it expires, if the waiters ahead have aborted',
  'a released lock is promised: refused to all but the next, whose lease begins when it asks':
    'release reserves the lock for the first waiter, whose lease begins when it asks',
  'a token that asks again keeps its place': 'a waiter that asks again keeps its place',
  'a release by a token that waits gives up its place, and the promise to it':
    'release by a waiter removes its place or its reservation, and returns false',
  'a promise that nobody takes ends soon, and whoever is behind takes the lock':
    'an unused reservation expires after about a second, and the next waiter gets the lock',
  'the first behind a promise is always told how long it still lasts, or never':
    'during a reservation, the next waiter gets retryAfter with every refusal or with none',
  'as many as the limit hold the lock; one leaves, and one comes':
    'a shared lock admits holders up to the limit, and one more after a release',
  'alone is refused while others share it, and to share it while somebody holds it alone':
    'shared holders and an exclusive holder exclude each other',
  'a refusal tells when the first of the holders ends':
    'retryAfter of a full lock is at most the time until the first holder expires',
  'lives of their own: one that ends makes room, and shortens no other':
    'a shared holder that expires makes room, and the other holders keep the lock',
  'free at once after the last holder has lapsed':
    'a shared lock is free as soon as its last holder has expired',
  'a lock that nobody holds is refused to nobody, though some who stood in line are dead':
    'dead waiters do not block a shared lock whose holders have expired',
  'the same token counts once': 'a token that repeats acquireShared counts as one holder',
  'a release that comes twice, or from nobody, admits nobody':
    'release by a token that does not hold a shared lock makes no room',
  'extended up and down: who wants it alone comes neither early nor late':
    'extend lengthens or shortens one shared lease, and the lock is free when the last expires',
  'who asks says how many: limits of 5, 3 and 1, mixed':
    'acquireShared applies the limit of each request, even if the holders passed other limits',
  'a hundred readers at once, and then a writer':
    'a hundred readers can share a lock, and a writer gets it after they release',
  'words that the store may use for itself own nothing':
    'a token that looks like an internal marker cannot extend or release a shared lock',
  'fences grow over all grants: alone, shared, alone':
    'fences grow across exclusive and shared grants',
  'a lock outlives a restart, with its holder, its life and its fence':
    'a lock keeps its holder and its fence across a restart, and still expires',
  'a fence outlives its lock and a restart':
    'a released lock is free after a restart, and its next fence, if any, is higher',
  'those who hold a lock together outlive a restart':
    'a shared lock keeps all its holders across a restart',

  'not reentrant: who holds the lock is refused like anybody else': null,
  'disposal releases, and more than once is harmless': null,
  'invalid names and options are refused before any request': null,
  'what remains starts at the ttl at most, and shrinks to 0': null,
  'released after it expired, while nobody holds: false, and nothing is thrown': null,
  'lost is final': null,
  'renewal holds the lock well past several ttls': null,
  'renewal stops with the release, and with the loss': null,
  'a release while a renewal is in flight leaves nothing, revives nothing, reports no loss': null,
  'left to lapse while a renewal is in flight, the lock lapses in time': null,
  'an extension that fails is retried until the deadline, which stays as it was': null,
  'a short ttl neither spins nor floods, even where nothing goes through': null,
  'the lock stays taken for minHold, and no longer': null,
  'a release in time lets the lock lapse after that time': null,
  'an abort ends the wait at once, and leaves nothing': null,
  'first come, first served': null,
  'who leaves the line lets the next one through': null,
  'a line hands down the lock with few requests, and asks nothing while one of it holds': null,
  'a lock that was lost, or left to lapse, is taken by the next in line': null,
  'an outage ends the wait of all who stand in line; who comes later asks anew': null,
  'a watch that cannot be opened is no error': null,
  'locked runs its body under the lock, or says that it did not': null,
  'locked rejects when the lease was lost under the body': null,
  'a lease among others is handed over with its limit': null,
  'with minHold, no more start within that time than the limit': null,
  'who finds no room within its wait is told so': null,
  'the lock is taken away behind our back: told at the next renewal': null,
  'the store cannot be reached: told before anybody else can hold the lock': null,
  'who asks for the signal late finds it aborted': null,
  'the event loop was blocked past the deadline: the lease knows before any timer ran': null,
  'once runs its body once for each period': null,
  'once tells whom another is ahead of, or waits, and then learns that it is done': null,
  'once: a period is of one lock, and blocks no other lock': null,
  'once: a body that fails leaves the period free, and rejects with what it threw': null,
  'once: a runner that died is not taken for one that is done': null,
  'once forgets a period after a while, and rejects when its lease was lost': null,
  'once: the lock stays taken for minHold by who ran, not by who found it done': null,
  'minHold counts after a body that failed under locked, but not under once': null,
  'a lease is handed over by a ticket of plain JSON': null,
  'a wrong ticket adopts nothing and frees nothing': null,
  'who waits in the process that handed the lease over is served when it comes free': null,
  'all are taken, in an order of their own, and given back together': null,
  'one is held: null, the others are free again, and the holder notices nothing': null,
  'who takes them in one order never waits for who names them in another': null,
  'of tries at the same moment at locks that overlap, one wins': null,
  'a wait for all that ends names the lock that was held, and leaves nothing': null,
  'an abort half-way ends the wait at once, and leaves nothing': null,
  'one is lost: the signal tells, and the others are still ours': null,
  'one is in doubt when all are released: a StoreError, and the others are free': null,
  'one leads at a time; when its body returns, it has resigned, and another leads': null,
  'a leader that died is followed by another, once its lock has lapsed': null,
  'a leader whose lease was lost leads again, once its body has ended and not before': null,
  'an outage longer than the ttl ends a term, but nobody’s candidacy': null,
  'a body that throws what its lost lease told it leads again; a fault ends it': null,
  'an abort ends the wait of a candidate, and the term of a leader once its body has ended': null,
};
