import { KEEPS_RATE } from './common/steer';

/** Seconds of video that should be left when the next piece arrives. */
export const RESERVE_S = 0.15;
const TOLERANCE_S = 0.07;
/** A larger surplus is skipped rather than played faster. */
const SURPLUS_MAX_S = 0.7;
const MEMORY_MS = 3000;

/** Keeps playback as close to the camera as the least punctual of the recent pieces allows, whatever their length. */
export class LiveEdge {
  #arrivals: { atMs: number; leftS: number }[] = [];

  constructor(private readonly keepsRate = KEEPS_RATE) {}

  /** `leftS` was still unplayed when a piece arrived. */
  advise(leftS: number, atMs: number): { rate: number; skipS: number } {
    this.#arrivals = [...this.#arrivals.filter((arrival) => atMs - arrival.atMs < MEMORY_MS), { atMs, leftS }];
    const surplusS = Math.min(...this.#arrivals.map((arrival) => arrival.leftS)) - RESERVE_S;
    if (surplusS > SURPLUS_MAX_S) {
      // Seeking takes time, so the next skip has to wait.
      this.#arrivals = [{ atMs, leftS: RESERVE_S }];
      return { rate: 1, skipS: surplusS };
    }
    if (this.keepsRate) return { rate: 1, skipS: 0 };
    return { rate: surplusS > TOLERANCE_S ? 1.1 : surplusS < -TOLERANCE_S ? 0.98 : 1, skipS: 0 };
  }
}
