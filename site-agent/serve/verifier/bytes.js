// Bytes, MP4 boxes and protobuf. The input is untrusted: every function throws rather than read past its end.

function ensure(condition, problem) {
  if (!condition) throw new Error(problem);
}

const EMPTY = new Uint8Array(0);
const utf8 = (string) => new TextEncoder().encode(string);
const text = (bytes) => new TextDecoder().decode(bytes);
const hex = (bytes) => Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
const equal = (a, b) => a.length === b.length && a.every((byte, index) => byte === b[index]);
const sum = (numbers) => numbers.reduce((total, number) => total + number, 0);
const totalLength = (parts) => sum(parts.map((part) => part.length));
const u32 = (value) => Uint8Array.of(value >>> 24, value >>> 16, value >>> 8, value);
const u64 = (value) => concat([u32(Math.floor(value / 2 ** 32)), u32(value)]);
const readBlob = async (blob) => new Uint8Array(await blob.arrayBuffer());

function unhex(digits) {
  ensure(digits.length % 2 === 0 && !/[^0-9a-f]/i.test(digits), "it is not valid hex");
  return Uint8Array.from(digits.match(/../g) ?? [], (pair) => parseInt(pair, 16));
}

/** The result, or undefined if the input can't be read. */
function ifReadable(read) {
  try {
    return read();
  } catch {
    return undefined;
  }
}

function concat(parts) {
  const whole = new Uint8Array(totalLength(parts));
  let position = 0;
  for (const part of parts) {
    whole.set(part, position);
    position += part.length;
  }
  return whole;
}

class Cursor {
  constructor(bytes, skip = 0) {
    this.rest = bytes;
    this.take(skip);
  }

  take(count) {
    ensure(count >= 0 && count <= this.rest.length, "it ends too early");
    const taken = this.rest.subarray(0, count);
    this.rest = this.rest.subarray(count);
    return taken;
  }

  /** An unsigned big-endian number. */
  uint(bytes) {
    return this.take(bytes).reduce((value, byte) => value * 256 + byte, 0);
  }

  varint() {
    let value = 0n;
    for (let shift = 0n; shift < 70n; shift += 7n) {
      const byte = this.uint(1);
      value |= BigInt(byte & 0x7f) << shift;
      if (byte < 0x80 && value < 2n ** 64n) return Number(BigInt.asIntN(64, value));
      if (byte < 0x80) break;
    }
    throw new Error("it contains an invalid number");
  }
}

const asBox = (whole) => ({ kind: text(whole.subarray(4, 8)), whole, body: whole.subarray(8) });
const writeBox = (kind, ...parts) => concat([u32(8 + totalLength(parts)), utf8(kind), ...parts]);

function readBoxes(bytes) {
  const boxes = [];
  for (const cursor = new Cursor(bytes); cursor.rest.length > 0; ) {
    const size = new Cursor(cursor.rest).uint(4);
    ensure(size >= 8, "a box has an invalid length");
    boxes.push(asBox(cursor.take(size)));
  }
  return boxes;
}

const boxesOfKind = (bytes, kind) => readBoxes(bytes).filter((box) => box.kind === kind);

function findBox(bytes, kind, ...path) {
  const [box] = boxesOfKind(bytes, kind);
  ensure(box, `the box \`${kind}\` is missing`);
  return path.length > 0 ? findBox(box.body, ...path) : box;
}

/** A protobuf message whose fields are read by number. */
class Message {
  #fields = new Map();

  constructor(bytes) {
    const cursor = new Cursor(bytes);
    const readers = {
      0: () => cursor.varint(),
      1: () => Boolean(cursor.take(8)),
      2: () => cursor.take(cursor.varint()),
      5: () => Boolean(cursor.take(4)),
    };
    while (cursor.rest.length > 0) {
      const key = cursor.varint();
      ensure(key >= 8 && key < 2 ** 32 && readers[key & 7], "it contains an invalid field");
      if (!this.has(key >>> 3)) this.#fields.set(key >>> 3, []);
      this.#fields.get(key >>> 3).push(readers[key & 7]());
    }
  }

  #all(field, example) {
    const values = this.#fields.get(field) ?? [];
    ensure(values.every((value) => typeof value === typeof example), "it contains a field of the wrong type");
    return values;
  }

  has = (field) => this.#fields.has(field);
  number = (field) => this.#all(field, 0).at(-1) ?? 0;
  bytes = (field) => this.list(field).at(-1) ?? EMPTY;
  list = (field) => this.#all(field, EMPTY);
  /** Protobuf merges a message that occurs several times. */
  message = (field) => new Message(concat(this.list(field)));
  messages = (field) => this.list(field).map((bytes) => new Message(bytes));
}

function writeBytesField(field, bytes) {
  const varint = (value) => (value < 0x80 ? [value] : [value | 0x80, ...varint(value >>> 7)]);
  return bytes.length > 0 ? concat([[(field << 3) | 2], varint(bytes.length), bytes]) : EMPTY;
}
