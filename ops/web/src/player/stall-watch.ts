const FIRST_LIMIT_MS = 6000;

/**
 * Notices a player that stays without a picture, which browsers don't always report as an error. Each attempt gets twice
 * the time of the one before, so that a slow link can finish its download.
 */
export class StallWatch {
  #limitMs = FIRST_LIMIT_MS;
  #waitingSinceMs?: number;

  /** Returns whether to start the player again. */
  update(isWaiting: boolean, nowMs: number): boolean {
    if (!isWaiting) {
      this.#limitMs = FIRST_LIMIT_MS;
      this.#waitingSinceMs = undefined;
      return false;
    }
    this.#waitingSinceMs ??= nowMs;
    if (nowMs - this.#waitingSinceMs < this.#limitMs) return false;
    this.#limitMs *= 2;
    this.#waitingSinceMs = nowMs;
    return true;
  }
}
