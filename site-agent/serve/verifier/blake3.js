// BLAKE3, which browsers don't provide.

const IV = Int32Array.of(0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a, 0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19);
const [CHUNK_START, CHUNK_END, PARENT, ROOT, DERIVE_KEY_CONTEXT, DERIVE_KEY_MATERIAL] = [1, 2, 4, 8, 32, 64];
const [BLOCK_BYTES, CHUNK_BYTES] = [64, 1024];
const PERMUTATION = [2, 6, 3, 10, 7, 0, 4, 13, 1, 11, 12, 5, 9, 14, 15, 8];

/** The order of a block's words in each of the seven rounds. */
const SCHEDULE = new Uint8Array(7 * 16);
SCHEDULE.forEach((_, i) => (SCHEDULE[i] = i < 16 ? i : PERMUTATION[SCHEDULE[i - 16]]));

const STATE = new Int32Array(16);
const BLOCK = new Int32Array(16);
const rotate = (word, bits) => (word >>> bits) | (word << (32 - bits));

function mix(i, j, k, l, step) {
  let a = (STATE[i] + STATE[j] + BLOCK[SCHEDULE[step]]) | 0;
  let d = rotate(STATE[l] ^ a, 16);
  let c = (STATE[k] + d) | 0;
  const b = rotate(STATE[j] ^ c, 12);
  STATE[i] = a = (a + b + BLOCK[SCHEDULE[step + 1]]) | 0;
  STATE[l] = d = rotate(d ^ a, 8);
  STATE[k] = c = (c + d) | 0;
  STATE[j] = rotate(b ^ c, 7);
}

/** Compresses BLOCK into `chainingValue`. */
function compress(chainingValue, counter, length, flags) {
  for (let i = 0; i < 12; i++) STATE[i] = i < 8 ? chainingValue[i] : IV[i - 8];
  STATE[12] = counter;
  STATE[13] = counter / 2 ** 32;
  STATE[14] = length;
  STATE[15] = flags;
  for (let step = 0; step < SCHEDULE.length; step += 16) {
    for (let i = 0; i < 4; i++) mix(i, 4 + i, 8 + i, 12 + i, step + 2 * i);
    for (let i = 0; i < 4; i++) mix(i, 4 + ((i + 1) & 3), 8 + ((i + 2) & 3), 12 + ((i + 3) & 3), step + 8 + 2 * i);
  }
  for (let i = 0; i < 8; i++) chainingValue[i] = STATE[i] ^ STATE[i + 8];
  return chainingValue;
}

class Blake3 {
  #chunk = new Uint8Array(CHUNK_BYTES);
  #view = new DataView(this.#chunk.buffer);
  #filled = 0;
  #chunks = 0;
  #subtrees = [];

  constructor(key = IV, flags = 0) {
    this.key = key;
    this.flags = flags;
  }

  static deriveKey(context) {
    return new Blake3(new Blake3(IV, DERIVE_KEY_CONTEXT).update(utf8(context)).#root(), DERIVE_KEY_MATERIAL);
  }

  update(bytes) {
    for (let position = 0; position < bytes.length; ) {
      // A full chunk waits for more input, because the last one gets other flags.
      if (this.#filled === CHUNK_BYTES) this.#pushChunk();
      const part = bytes.subarray(position, position + CHUNK_BYTES - this.#filled);
      this.#chunk.set(part, this.#filled);
      this.#filled += part.length;
      position += part.length;
    }
    return this;
  }

  hex() {
    return Array.from(this.#root(), (word) => hex(u32(word).reverse())).join("");
  }

  #pushChunk() {
    let value = this.#hashChunk(0);
    for (let count = ++this.#chunks; count % 2 === 0; count /= 2) value = this.#parent(this.#subtrees.pop(), value, 0);
    this.#subtrees.push(value);
    this.#filled = 0;
  }

  #hashChunk(rootFlag) {
    const value = this.key.slice();
    this.#chunk.fill(0, this.#filled);
    for (let start = 0; start === 0 || start < this.#filled; start += BLOCK_BYTES) {
      for (let i = 0; i < 16; i++) BLOCK[i] = this.#view.getInt32(start + 4 * i, true);
      const left = this.#filled - start;
      const flags = (start === 0 ? CHUNK_START : 0) | (left <= BLOCK_BYTES ? CHUNK_END | rootFlag : 0);
      compress(value, this.#chunks, Math.min(left, BLOCK_BYTES), this.flags | flags);
    }
    return value;
  }

  #parent(left, right, rootFlag) {
    BLOCK.set(left);
    BLOCK.set(right, 8);
    return compress(this.key.slice(), 0, BLOCK_BYTES, this.flags | PARENT | rootFlag);
  }

  #root() {
    const last = this.#hashChunk(this.#subtrees.length === 0 ? ROOT : 0);
    return this.#subtrees.reduceRight((right, left, depth) => this.#parent(left, right, depth === 0 ? ROOT : 0), last);
  }
}

const hashOf = (parts, hasher = new Blake3()) => parts.reduce((state, part) => state.update(part), hasher).hex();
