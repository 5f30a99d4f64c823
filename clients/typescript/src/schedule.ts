// Which gateway a call or an event stream tries next, and when.
import type { Gateways } from "./gateways.js";
import type { Link } from "./link.js";
import { backoff } from "./waiting.js";

export const REJECTED_MS = 5_000;

interface Slot {
  link: Link;
  /** When its pause ends or its running attempt looks dead, as a `performance.now()`. */
  due: number;
  failures: number;
  hasRejected: boolean;
}

/** Each gateway has a pause of its own, so that one gateway's trouble does not delay the others. */
export class Schedule {
  readonly #slots: Slot[];

  constructor(private readonly gateways: Gateways) {
    const { links, current } = gateways;
    const first = links.indexOf(current);
    const order = [...links.slice(first), ...links.slice(0, first)];
    this.#slots = order.map((link) => ({ link, due: 0, failures: 0, hasRejected: false }));
  }

  first(): Slot {
    return this.#slots[0]!;
  }

  /** The gateway whose pause ends first. */
  next(): Slot {
    return this.#slots.reduce((best, slot) => (slot.due < best.due ? slot : best));
  }

  hasTriedAll(): boolean {
    return this.#slots.every(({ due }) => due > 0);
  }

  pause(link: Link, minimumMs = 0): void {
    const slot = this.slot(link);
    slot.due = performance.now() + Math.max(backoff(slot.failures++), minimumMs);
    slot.hasRejected = false;
  }

  /** Leaves the gateway. Returns whether every gateway has now rejected the request. */
  rejected(link: Link, why: string): boolean {
    this.pause(link, REJECTED_MS);
    this.gateways.leave(link, why);
    this.slot(link).hasRejected = true;
    return this.#slots.every(({ hasRejected }) => hasRejected);
  }

  slot(link: Link): Slot {
    return this.#slots.find((slot) => slot.link === link)!;
  }
}
