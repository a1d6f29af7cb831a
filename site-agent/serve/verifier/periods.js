// Sets of times. A period is a pair: from a time to before another, in microseconds.

const periodOf = ({ from_us, to_us }) => [from_us, to_us];
const byTime = (a, b) => a[0] - b[0] || a[1] - b[1];

/** The parts of a period that none of the others contains. */
function uncovered(period, others) {
  const [start, end] = period;
  const holes = [];
  let reached = start;
  for (const [from, to] of [...[...others].sort(byTime), [end, end]]) {
    if (Math.min(from, end) > reached) holes.push([reached, Math.min(from, end)]);
    reached = Math.max(reached, to);
  }
  return holes;
}

/** In order, with those that touch as one. */
function mergePeriods(periods) {
  const merged = [];
  for (const [from, to] of [...periods].sort(byTime)) {
    const last = merged.at(-1);
    if (last && from <= last[1]) last[1] = Math.max(last[1], to);
    else merged.push([from, to]);
  }
  return merged;
}

class Periods {
  constructor(periods) {
    this.all = mergePeriods(periods.filter(([from, to]) => from < to));
  }

  /** The parts that lie in a period. It searches by halving, since a hostile proof can list millions. */
  within(period) {
    const [from, to] = period;
    let [low, high] = [0, this.all.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.all[middle][1] <= from) low = middle + 1;
      else high = middle;
    }
    const parts = [];
    for (; from < to && this.all[low]?.[0] < to; low++) {
      parts.push([Math.max(this.all[low][0], from), Math.min(this.all[low][1], to)]);
    }
    return parts;
  }

  /** False for an empty period. */
  covers(period) {
    return equal(this.within(period)[0] ?? [], period);
  }

  without(other) {
    return new Periods(this.all.flatMap((own) => uncovered(own, other.within(own))));
  }
}
