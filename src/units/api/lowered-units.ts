/**
 * Units that a client has just changed from launched to loaded. fleet's own `fleetctl restart` requests that, waits until it sees the unit
 * *launched*, and only then requests the start (fleet.md 2.3). Given the true state, it would wait for ever and leave the unit stopped.
 *
 * So such a unit is shown as launched for a short time. That time starts again whenever the agent could not answer.
 */

/** Every client sees the unit as launched for this long. */
const shownMs = 600;
/** The first request does for longer: fleetctl sends it after 250 ms, on a busy host later. */
const firstLookMs = 3_000;
const unitsMax = 10_000;
/** The interval of `tick`. A much longer one means that the agent was stalled. */
export const tickMs = 100;
const stallMs = 500;

interface Lowered {
  readonly at: number;
  isSeen: boolean;
  /** Requests that will show it as launched and are not answered yet. */
  pending: number;
  /** After a stall or a lost response, every client sees it as launched until then. */
  extendedUntil: number;
}

/** Times are milliseconds of one clock. */
export class LoweredUnits {
  readonly #units = new Map<string, Lowered>();
  readonly #onFirst: () => void;
  #lastTick = 0;

  /** `onFirst` is called when a unit is added to none; it must start calling `tick`. */
  constructor(onFirst: () => void) {
    this.#onFirst = onFirst;
  }

  add(name: string, now: number): void {
    if (this.#units.size === 0) {
      this.#lastTick = now;
      this.#onFirst();
    }
    this.#units.delete(name);
    this.#units.set(name, { at: now, isSeen: false, pending: 0, extendedUntil: 0 });
    if (this.#units.size <= unitsMax) return;
    const [oldest] = this.#units.keys();
    this.#units.delete(oldest!);
  }

  /** Another state was requested for the unit. */
  delete(name: string): void {
    this.#units.delete(name);
  }

  /** Detects stalls and forgets expired units. Returns whether any are left. */
  tick(now: number): boolean {
    this.#detectStall(now);
    for (const [name, unit] of this.#units) if (!isShown(unit, now)) this.#units.delete(name);
    return this.#units.size > 0;
  }

  /** Call it when a request arrives. Null: show the true state. Otherwise show the unit as launched, and call the result afterwards. */
  beginRequest(name: string, now: number): ((delivered: boolean, now: number) => void) | null {
    this.#detectStall(now);
    const unit = this.#units.get(name);
    if (!unit || !isShown(unit, now)) return null;
    unit.pending++;
    return (delivered, end) => {
      unit.pending--;
      if (delivered) unit.isSeen = true;
      else unit.extendedUntil = end + firstLookMs;
    };
  }

  #detectStall(now: number): void {
    if (now - this.#lastTick > stallMs)
      for (const unit of this.#units.values())
        if (isShown(unit, this.#lastTick)) unit.extendedUntil = now + firstLookMs;
    this.#lastTick = now;
  }
}

function isShown({ at, isSeen, pending, extendedUntil }: Lowered, now: number): boolean {
  return pending > 0 || now < extendedUntil || now < at + (isSeen ? shownMs : firstLookMs);
}
