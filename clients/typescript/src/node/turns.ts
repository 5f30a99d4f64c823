// Limits the requests that one client has in flight.

/** A fair semaphore. */
export class Turns {
  #free: number;
  readonly #waiting = new Set<() => void>();

  constructor(count: number) {
    this.#free = count;
  }

  /** `end` gives the turn back, or stops waiting for it. Calling it again has no effect. */
  take(): { admitted: Promise<void>; end(this: void): void } {
    let admit!: () => void;
    let hasEnded = false;
    const admitted = new Promise<void>((resolve) => (admit = resolve));
    const end = () => {
      if (!hasEnded && !this.#waiting.delete(admit)) this.#free++;
      hasEnded = true;
      this.#admitNext();
    };
    this.#waiting.add(admit);
    this.#admitNext();
    return { admitted, end };
  }

  #admitNext(): void {
    const [next] = this.#waiting;
    if (!next || this.#free === 0) return;
    this.#waiting.delete(next);
    this.#free--;
    next();
  }
}
