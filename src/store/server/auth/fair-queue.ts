/**
 * A bounded queue that serves its senders in turn. Each item has a path, such as [address, user]: addresses take turns, and within
 * one address its users do. Items with the same path leave in order. All paths of one queue have the same length.
 */

interface Lane<Item> {
  size: number;
  /** In the order of their next turn. */
  readonly lanes: Map<string, Lane<Item>>;
  readonly items: Item[];
}

export class FairQueue<Item> {
  readonly #sizeMax: number;
  readonly #root = newLane<Item>();

  constructor(sizeMax: number) {
    this.#sizeMax = sizeMax;
  }

  /** If the queue is full, drops and returns the newest item of the sender that has most, which may be `item` itself. */
  add(path: readonly string[], item: Item): Item | undefined {
    let lane = this.#root;
    lane.size++;
    for (const key of path) {
      const next = lane.lanes.get(key) ?? newLane<Item>();
      lane.lanes.set(key, next);
      next.size++;
      lane = next;
    }
    lane.items.push(item);
    return this.#root.size > this.#sizeMax ? dropFromLongest(this.#root) : undefined;
  }

  take(): Item | undefined {
    return this.#root.size === 0 ? undefined : takeInTurn(this.#root);
  }
}

function newLane<Item>(): Lane<Item> {
  return { size: 0, lanes: new Map(), items: [] };
}

function takeInTurn<Item>(lane: Lane<Item>): Item {
  lane.size--;
  const [first] = lane.lanes;
  if (first === undefined) return lane.items.shift()!;
  const [key, next] = first;
  const item = takeInTurn(next);
  lane.lanes.delete(key);
  if (next.size > 0) lane.lanes.set(key, next);
  return item;
}

function dropFromLongest<Item>(lane: Lane<Item>): Item {
  lane.size--;
  if (lane.lanes.size === 0) return lane.items.pop()!;
  const [key, longest] = [...lane.lanes].reduce((most, each) => (each[1].size >= most[1].size ? each : most));
  const item = dropFromLongest(longest);
  if (longest.size === 0) lane.lanes.delete(key);
  return item;
}
