// Which gateway a call or an event stream tries next, and when.
import type { Gateways } from "./gateways.js";
import type { Link } from "./link.js";
import { runtime } from "./runtime.js";
import { Untrusted } from "./transport.js";
import { backoff } from "./waiting.js";

/** A gateway that is silent gets another attempt after this time, in case only the connection is dead. */
export const SILENT_MS = 10_000;
const REJECTED_MS = 5_000;

const warnedOf = new WeakSet<Link>();

interface Slot {
  link: Link;
  /** When its pause ends, as a `performance.now()`. */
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

  /** The gateway whose pause ends first. */
  next(): Slot {
    return this.#slots.reduce((best, slot) => (slot.due < best.due ? slot : best));
  }

  hasTriedAll(): boolean {
    return this.#slots.every(({ due }) => due > 0);
  }

  started(link: Link): void {
    Object.assign(this.#slot(link), { due: performance.now() + SILENT_MS, hasRejected: false });
  }

  failed(link: Link, retryAfterMs = 0): void {
    const slot = this.#slot(link);
    slot.due = performance.now() + Math.max(backoff(slot.failures++), retryAfterMs);
    this.gateways.leave(link);
  }

  /** Returns whether every gateway has now rejected the request. */
  rejected(link: Link, cause: unknown): boolean {
    this.failed(link, REJECTED_MS);
    this.#slot(link).hasRejected = true;
    const isLast = this.#slots.every(({ hasRejected }) => hasRejected);
    if (cause instanceof Untrusted && !isLast && !warnedOf.has(link)) {
      warnedOf.add(link);
      runtime.warn(`raftbank: trying the next gateway: ${cause.message}`);
    }
    return isLast;
  }

  #slot(link: Link): Slot {
    return this.#slots.find((slot) => slot.link === link)!;
  }
}
