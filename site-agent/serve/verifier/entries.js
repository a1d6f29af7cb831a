// Ledger entries, and what is checked of them in the same way in every format. Field numbers are those of holdfast.proto.

const ENTRY_BYTES_MAX = 1 << 20;
const ENTRY = { segment: 2, gap: 3, tombstone: 4, event: 5, salvage: 6, signature: 15 };
/** By their numbers. */
const GAP_CAUSES = {
  ...`unspecified camera_down camera_refused host_down disk_full disk_failed not_scheduled lost_packets unsupported
    lost_before_replication expired corrupt hand_over stopped disk_lost starting`.split(/\s+/),
  20: "clock",
};
/** The marks of wire/src/origin_kind.rs. */
const [CARD_MARK, PARTNER_MARK] = ["ca4d5e379b01", "ca4d5e379b02"];

const chainHash = (...parts) => hashOf(parts, Blake3.deriveKey("holdfast 2026-11 ledger chain v1"));
const utc = (micros) => new Date(micros / 1000).toJSON()?.replace("T", " ").replace("Z", " UTC") ?? `${micros} µs`;

/** The kind of an entry, and the message of that kind. */
function readKind(bytes) {
  const entry = new Message(bytes);
  const [kind, other] = Object.keys(ENTRY).filter((name) => name !== "signature" && entry.has(ENTRY[name]));
  ensure(kind && !other && bytes.length <= ENTRY_BYTES_MAX, "its entry is invalid");
  return [kind, entry.message(ENTRY[kind])];
}

/** The entry of a segment, recorded or salvaged. */
function readEntry(bytes) {
  const [kind, content] = readKind(bytes);
  const isSalvage = kind === "salvage";
  ensure(kind === "segment" || (isSalvage && content.has(1)), "its entry doesn't describe a segment");
  const segment = isSalvage ? content.message(2) : content;
  const original = isSalvage ? content.message(1) : segment.has(9) && segment.message(9);
  const listed = segment.messages(8);
  const fragments = listed.map((fragment, index) => ({
    from: fragment.number(3),
    to: Math.max((listed[index + 1] ?? segment).number(3), fragment.number(3) + 1),
    shape: [4, 5, 2, 7, 3, 1].map(fragment.number),
    framesHash: hex(fragment.bytes(6)),
    hash: hex(fragment.bytes(8)),
    framesLost: fragment.number(9) !== 0,
  }));
  const [from, to] = [2, 3].map(segment.number);
  const hasHashes = [5, 7].every((field) => segment.bytes(field).length === 32);
  const addsUp = segment.number(6) + sum(listed.map((fragment) => fragment.number(1))) === segment.number(4);
  ensure(hasHashes && addsUp && from <= to && listed.length > 0, "its entry is invalid");
  const zigzag = (value) => (value % 2 === 0 ? value / 2 : -(value + 1) / 2);
  return {
    number: segment.number(1),
    from,
    to,
    site: text(segment.bytes(15)),
    headerHash: hex(segment.bytes(7)),
    timeError: segment.number(14),
    clockOffset: segment.has(16) ? zigzag(segment.number(16)) : null,
    otherDevice: segment.has(65) && [1, 2].map((field) => text(segment.message(65).bytes(field))),
    isSalvage,
    isRecovered: segment.has(9),
    // A file that was recovered after a crash keeps the name under which it was recorded.
    original: original && [hex(original.bytes(1)), text(original.bytes(2)), original.number(3)],
    fragments,
  };
}

/** The entry of a gap or a deletion. */
function readGapEntry(bytes) {
  const [kind, content] = readKind(bytes);
  const isDeletion = kind === "tombstone";
  ensure(isDeletion || kind === "gap", "its entry is not that of a gap");
  const period = (isDeletion ? [4, 5] : [1, 2]).map(content.number);
  ensure(isDeletion ? content.has(1) : period[0] <= period[1], "its entry is invalid");
  return { period, cause: GAP_CAUSES[content.number(3)] ?? GAP_CAUSES[0], isDeletion };
}

class EntryCheck {
  /** Each entry's place in its ledger, with the hash chain's heads before and after it. */
  #links = [];

  constructor(proof, report) {
    const { format, site, stream, from_us, to_us, gaps, conflicts, segments } = proof;
    this.proof = proof;
    this.report = Object.assign(report, { format, stream: `${site}/${stream}`, from_us, to_us, gaps, conflicts });
    report.segments = segments.length;
  }

  expect(condition, problem) {
    if (!condition) this.report.problems.push(problem);
  }

  attempt(subject, check) {
    try {
      check();
    } catch (error) {
      this.report.problems.push(`${subject}: ${error.message}`);
    }
  }

  /** Calls `check` with each segment of the proof, its entry, and its share of the file's fragments. */
  eachSegment(all, check) {
    let taken = 0;
    for (const segment of this.proof.segments) {
      const count = Math.max(1, segment.fragments[1] - segment.fragments[0] + 1);
      const fragments = all.slice(taken, (taken += count));
      this.attempt(`segment ${segment.segment} of ${segment.origin}`, () =>
        check(segment, this.#entry(segment, fragments), fragments),
      );
    }
    this.expect(taken >= all.length, "the file has fragments that are not in the proof");
    this.report.fragments = all.length;
  }

  #entry(segment, fragments) {
    const { proof, report } = this;
    const [first, last] = segment.fragments;
    ensure(first >= 1 && first <= last && fragments.length > last - first, "its fragments are not all in the file");
    ensure(segment.entry && segment.seq != null, "it was exported before it was in the ledger, so it can't be proven");
    const entry = readEntry(unhex(segment.entry));
    ensure(entry.number === segment.segment, "its entry belongs to another segment");
    ensure(!entry.site || entry.site === proof.site, `it was recorded at site ${entry.site}`);
    ensure(last <= entry.fragments.length, "its entry has fewer fragments than the proof");
    if (entry.clockOffset !== null && Math.abs(entry.clockOffset) >= Math.abs(report.clock_offset_us ?? 0)) {
      report.clock_offset_us = entry.clockOffset;
    }
    this.#link(segment);
    return entry;
  }

  #link({ origin, seq, head_before: before, entry }) {
    ensure(before?.length === 64, "its position in the hash chain is missing");
    const genesis = chainHash(unhex(origin), utf8(this.proof.stream));
    ensure(seq > 0 || before === genesis, "the hash chain doesn't begin with this ledger's name");
    this.#links.push({ origin, seq, before, head: chainHash(unhex(before), unhex(entry)) });
  }

  proven(found, expected) {
    this.report.proven++;
    this.report.frames += found.frames;
    if (!expected.framesLost) return;
    const previous = this.report.frames_lost.at(-1);
    if (previous?.[1] >= expected.from) previous[1] = expected.to;
    else this.report.frames_lost.push([expected.from, expected.to]);
  }

  chains() {
    const last = new Map();
    for (const link of this.#links.sort((a, b) => a.seq - b.seq)) {
      const previous = last.get(link.origin);
      const name = `entry ${link.seq} of ${link.origin}`;
      if (previous?.seq === link.seq) this.expect(previous.head === link.head, `${name} occurs in two versions`);
      if (previous?.seq === link.seq - 1) this.expect(previous.head === link.before, `${name} breaks the hash chain`);
      last.set(link.origin, link);
    }
    const links = [...last.keys()].sort().map((origin) => last.get(origin));
    this.report.heads = links.map(({ origin, seq, head }) => ({ origin, seq, head }));
  }
}
