// The document in the proof; docs/design/export-proof.md has its keys. Every value's type is checked first, because a
// comparison with anything but a number would be false, and so find no problem.

const PROOF_FORMAT = 2;
const GAP_ENTRIES_MAX = 4096;
const SLUG = "[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?";

// A shape is a function that returns the checked value, or throws.
const such = (isValid) => (value) => {
  ensure(isValid(value), "the proof is invalid");
  return value;
};
const integer = such(Number.isSafeInteger);
const natural = such((value) => Number.isSafeInteger(value) && value >= 0);
const string = such((value) => typeof value === "string");
const object = such((value) => typeof value === "object" && value !== null && !Array.isArray(value));
const spelled = (pattern) => such((value) => new RegExp(`^(?:${pattern})$`).test(string(value)));
/** @type {(shape: (value: any) => any, absent?: any) => (value: any) => any} */
const optional =
  (shape, absent = null) =>
  (value) =>
    value === undefined || value === null ? absent : shape(value);
const list = (shape) => (value) => such(Array.isArray)(value).map((item) => shape(item));
const pair = (shape) => (value) => such((items) => items.length === 2)(list(shape)(value));
/** Other keys are left out. */
const record = (shapes) => (value) =>
  Object.fromEntries(Object.entries(shapes).map(([key, shape]) => [key, shape(object(value)[key])]));
const mapOf = (keys, values) => (value) =>
  new Map(Object.entries(object(value)).map(([key, item]) => [keys(key), values(item)]));

const identifier = spelled("[0-9a-f]{32}");
const TIMES = { from_us: integer, to_us: integer };

const IN_EVERY_PROOF = {
  format: natural,
  site: spelled(SLUG),
  stream: spelled(`${SLUG}/${SLUG}`),
  ...TIMES,
  gaps: list(record({ ...TIMES, state: string, cause: optional(string), detail: string })),
  file_hash: string,
};

const IN_EVERY_SEGMENT = {
  origin: identifier,
  segment: natural,
  seq: optional(natural),
  entry: optional(string),
  head_before: optional(string),
  fragments: pair(natural),
};

const GAP_ENTRY = { origin: identifier, seq: natural, entry: string, head_before: string, receipt: optional(string) };

const RECORDER = {
  origin: identifier,
  kind: spelled("site|standby|partner|card"),
  machine: optional(string),
  ...TIMES,
  chosen: such((value) => typeof value === "boolean"),
};

const CLOCK = {
  ...TIMES,
  origin: identifier,
  state: spelled("unchecked|measured|unknown"),
  true_from_us: optional(integer),
  true_to_us: optional(integer),
};

const EXPORTED = { at_us: integer, user: optional(string), case: optional(record({ number: string, reason: string })) };

const FORMAT_2 = {
  number: 2,
  shape: record({
    ...IN_EVERY_PROOF,
    requested_from_us: integer,
    requested_to_us: integer,
    segments: list(record({ ...IN_EVERY_SEGMENT, shown_us: pair(integer), receipt: optional(string) })),
    conflicts: optional(list(record({ ...TIMES, first: identifier, later: identifier })), []),
    gap_entries: optional((value) => list(record(GAP_ENTRY))(such((all) => all.length <= GAP_ENTRIES_MAX)(value)), []),
    recorders: optional(list(record(RECORDER)), []),
    clock: optional(list(record(CLOCK)), []),
    chosen_recorder: optional(string),
    exported: optional(record(EXPORTED)),
    authority: optional(string),
    signature: optional(string),
  }),
};

const documentLine = (payload) => payload.subarray(0, -65);

/** `format` is that of the file's layout. */
function readProof(payload, format) {
  ensure(payload, "the file contains no proof");
  const line = documentLine(payload);
  ensure(text(payload.subarray(-65)) === `\n${hashOf([line])}`, "the proof is damaged");
  const proof = object(ifReadable(() => JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(line))));
  ensure(natural(proof.format) <= PROOF_FORMAT, `the proof has format ${proof.format}, which only a later page can check`);
  ensure(
    proof.format === format.number,
    `the proof has format ${proof.format}, but belongs to a file of format ${format.number}`,
  );
  return format.shape(proof);
}
