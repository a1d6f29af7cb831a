// Whether the footage is in order, and all that is missing is accounted for: rule 2 of docs/design/export-proof.md.

/** The causes of a gap that don't say that nothing was recorded. */
const CAUSES_OF_LOSS = ["unspecified", "expired", "corrupt", "disk_lost", "lost_before_replication", "clock"];

const neighbours = (pieces) => pieces.slice(1).map((next, index) => [pieces[index], next]);
const deniesRecording = ({ state, cause }) => state === "gap" && cause !== null && !CAUSES_OF_LOSS.includes(cause);
const findingsOf = (kind, periods) => periods.map((period) => [kind, period]);

/** Of two neighbours in the wrong order, the one with fewer fragments. */
function movedPieces(pieces, isWrong) {
  const wrong = neighbours(pieces).filter(([before, next]) => isWrong(before, next));
  const shorter = wrong.flatMap((both) => both.filter((one) => both.every((other) => one.own.length <= other.own.length)));
  return shorter.map((piece) => ["moved", piece.period]);
}

/** By the times that the exporter states. */
function checkAsDeclared({ segments, gaps, requested_from_us, requested_to_us }, pieces) {
  const covered = [...segments.map((segment) => segment.shown_us), ...gaps.map(periodOf)];
  return [
    ...movedPieces(pieces, (before, next) => next.listed.shown_us[0] < before.listed.shown_us[1]),
    ...findingsOf("removed", uncovered([requested_from_us, requested_to_us], covered)),
  ];
}

/** By the times in the entries, which an exporter can't change. */
function checkAsRecorded(proof, pieces, records) {
  const absent = recordedButAbsent(pieces, records);
  const absentIn = (gaps) => new Periods(gaps.map(periodOf)).all.flatMap((period) => absent.within(period));
  return [
    ...outOfOrder(proof, pieces),
    ...findingsOf("removed", unexplained(proof, pieces)),
    ...findingsOf("repeated", repeated(pieces)),
    ...findingsOf("removed", absentIn(proof.gaps.filter(deniesRecording))),
    ...findingsOf("left_out", absentIn(proof.gaps.filter((gap) => !deniesRecording(gap)))),
  ];
}

function outOfOrder({ gaps }, pieces) {
  // Then something may have stood between two pieces of one segment.
  const isInterrupted = gaps.some((gap) => ["damaged", "tail"].includes(gap.state));
  return movedPieces(pieces, (before, next) => {
    const [one, other] = [before.listed, next.listed];
    const isEarlier = next.period[1] <= before.period[0];
    // Where a card or a partner takes over, pieces reach beyond their times.
    const isOtherSource = ({ origin }) => [CARD_MARK, PARTNER_MARK].some((mark) => origin.startsWith(mark));
    if (one.origin !== other.origin) return isEarlier && ![one, other].some(isOtherSource);
    if (one.segment !== other.segment) return isEarlier && other.segment < one.segment;
    return isInterrupted ? other.fragments[1] < one.fragments[0] : other.fragments[0] <= one.fragments[1];
  });
}

function unexplained({ segments, gaps }, pieces) {
  if (pieces.length === 0) return [];
  const inFile = pieces.map((piece) => piece.period);
  const all = inFile.reduce((whole, one) => [Math.min(whole[0], one[0]), Math.max(whole[1], one[1])]);
  const tails = segments.filter((segment) => segment.entry === null).map((tail) => tail.shown_us);
  return uncovered(all, [...inFile, ...tails, ...gaps.map(periodOf)]);
}

function repeated(pieces) {
  const seen = new Set();
  return pieces.flatMap(({ listed, own }) =>
    own.flatMap(({ from, to }, index) => {
      const name = `${listed.origin} ${listed.segment} ${listed.fragments[0] + index}`;
      const isRepeated = seen.has(name);
      seen.add(name);
      return isRepeated ? [[from, to]] : [];
    }),
  );
}

/** The times that aren't in the file, although its entries show that they were recorded. */
function recordedButAbsent(pieces, records) {
  const listed = pieces.flatMap(({ entry }) => entry.fragments.map(({ from, to }) => [from, to]));
  return new Periods([...listed, ...skipped(pieces, records)]).without(new Periods(pieces.map((piece) => piece.period)));
}

/**
 * A recorder that goes on running writes a segment or a gap for every time. So where a segment is skipped, it has recorded
 * whatever it hasn't signed as a gap.
 */
function skipped(pieces, records) {
  const isLive = ({ entry, listed }) => !entry.isSalvage && !entry.isRecovered && !listed.origin.startsWith(CARD_MARK);
  // For each writer at once: pair by pair, the result could have as many periods as pieces times gaps.
  const byWriter = new Map();
  for (const [before, next] of neighbours(pieces)) {
    const [{ origin }, machine] = [before.listed, before.signer?.chain?.fingerprint];
    if (next.entry.number - before.entry.number <= 1 || next.listed.origin !== origin || ![before, next].every(isLive)) continue;
    const writer = `${origin} ${machine}`;
    if (!byWriter.has(writer)) byWriter.set(writer, { origin, machine, periods: [] });
    byWriter.get(writer).periods.push([before.entry.to, next.entry.from]);
  }
  return [...byWriter.values()].flatMap(({ origin, machine, periods }) => {
    // Where the browser can't check signatures, honest gaps must not look like removals.
    const isItsOwn = ({ signer }) => signer === undefined || (machine && signer?.chain?.fingerprint === machine);
    const gaps = records.filter((placed) => !placed.isDeletion && placed.listed.origin === origin && isItsOwn(placed));
    return new Periods(periods).without(new Periods(gaps.map((placed) => placed.period))).all;
  });
}
