/** The server's time in Unix microseconds. The viewer's own clock may be wrong. */
class Clock {
  #aheadUs = 0;
  /** Reactive; advances once a second. */
  tickUs = $state(this.nowUs());

  constructor() {
    setInterval(() => (this.tickUs = this.nowUs()), 1000);
  }

  nowUs(): number {
    return Date.now() * 1000 + this.#aheadUs;
  }

  /** `serverUs` answers a request sent at `sentMs`. Corrects only what the round trip can't explain. */
  adjust(serverUs: number, sentMs: number) {
    this.#aheadUs = Math.min(Math.max(this.#aheadUs, serverUs - Date.now() * 1000), serverUs - sentMs * 1000);
  }
}

export const clock = new Clock();
