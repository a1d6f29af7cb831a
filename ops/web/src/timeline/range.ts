export const clamp = (value: number, least: number, most: number) => Math.max(least, Math.min(most, value));

/** A range of Unix microseconds. The ends are whole numbers, as the API needs them. */
export class TimeRange {
  readonly from: number;
  readonly to: number;

  constructor(one: number, other: number) {
    this.from = Math.round(Math.min(one, other));
    this.to = Math.round(Math.max(one, other));
  }

  static of(period: { from_us: number; to_us: number }): TimeRange {
    return new TimeRange(period.from_us, period.to_us);
  }

  static around(middle: number, length: number): TimeRange {
    return new TimeRange(middle - length / 2, middle + length / 2);
  }

  get length(): number {
    return this.to - this.from;
  }

  /** 0 is the start, 1 the end. */
  timeAt(share: number): number {
    return this.from + share * this.length;
  }

  shareOf(time: number): number {
    return (time - this.from) / this.length;
  }

  includes(time: number): boolean {
    return this.from <= time && time < this.to;
  }

  covers(other: TimeRange): boolean {
    return this.from <= other.from && other.to <= this.to;
  }

  overlap(other: TimeRange): number {
    return Math.max(0, Math.min(this.to, other.to) - Math.max(this.from, other.from));
  }

  moved(by: number): TimeRange {
    return new TimeRange(this.from + by, this.to + by);
  }

  /** `anchor` stays where it is on the screen. */
  resized(length: number, anchor: number): TimeRange {
    const from = Math.round(anchor - this.shareOf(anchor) * length);
    return new TimeRange(from, from + length);
  }

  endingBy(limit: number): TimeRange {
    return this.moved(Math.min(0, limit - this.to));
  }
}
