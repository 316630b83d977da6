/** A first-in, first-out queue. It is a linked list, since `shift` and `splice` are slow on a very long array. */

/** An item of a line. Only the line sets these fields, so an item can be in one line at most. */
export interface Linked<Item> {
  previous?: Item | undefined;
  next?: Item | undefined;
}

export class Line<Item extends Linked<Item>> {
  first: Item | undefined;
  length = 0;
  #last: Item | undefined;

  push(item: Item): void {
    item.previous = this.#last;
    if (this.#last) this.#last.next = item;
    else this.first = item;
    this.#last = item;
    this.length += 1;
  }

  shift(): Item | undefined {
    const { first } = this;
    if (first) this.delete(first);
    return first;
  }

  /** Does nothing if the item has left before. */
  delete(item: Item): void {
    const { previous, next } = item;
    if (previous) previous.next = next;
    else if (item === this.first) this.first = next;
    else return;
    if (next) next.previous = previous;
    else this.#last = previous;
    item.previous = item.next = undefined;
    this.length -= 1;
  }
}
