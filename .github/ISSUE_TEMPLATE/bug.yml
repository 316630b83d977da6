name: Something is wrong
description: A lock, the command or the documentation does not do what it says
labels: [bug]
body:
  - type: markdown
    attributes:
      value: >
        If two leases were valid at the same time, or a password or a token appears where it should not, please
        report it in private instead: see SECURITY.md.
  - type: input
    id: versions
    attributes:
      label: Versions
      description: Of dlock-js, Node.js (or Bun, Deno), the client and the server of the store
      placeholder: dlock-js 2.0.0, Node.js 26.1, redis 6.3, Redis 7.4 with Sentinel
    validations:
      required: true
  - type: textarea
    id: happened
    attributes:
      label: What happened, and what did you expect?
      description: With the whole error, its code and its cause
    validations:
      required: true
  - type: textarea
    id: repeat
    attributes:
      label: How can we see it?
      description: The smallest program that shows it, best of all with FileStore or MemoryStore
      render: ts
  - type: textarea
    id: events
    attributes:
      label: Events
      description: If it is about a lease that was lost or refused, what the diagnostics channels `dlock:*` said around that time
