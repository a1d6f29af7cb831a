// A video on the server, with as much of a Blob as the check uses. Only one window of it is in memory, so that a phone can
// check hours of video.

const WINDOW_BYTES = 4 << 20;

/** Throws the server's reason if it refuses. */
async function fetchPart(address, start, end) {
  const answer = await fetch(address, { headers: { Range: `bytes=${start}-${end - 1}` } }).catch(() => undefined);
  ensure(answer, "the server can't be reached");
  if (!answer.ok) throw new Error((await answer.json().catch(() => ({}))).detail ?? `the server answered ${answer.status}`);
  const bytes = await readBlob(answer).catch(() => EMPTY);
  ensure(bytes.length === end - start, "the download broke off");
  return bytes;
}

class RemoteFile {
  /** Why a part couldn't be fetched. The check would take that for damage. */
  failure;
  #start = 0;
  #window = EMPTY;

  constructor(address, size) {
    this.address = address;
    this.size = size;
    this.name = decodeURIComponent(address.split("/").at(-1));
  }

  /** Of the bytes from `start` to before `end`. */
  asBlob(start = 0, end = this.size) {
    const within = (offset) => Math.min(start + offset, end);
    return {
      size: end - start,
      slice: (from = 0, to = end - start) => this.asBlob(within(from), within(Math.max(from, to))),
      arrayBuffer: async () => (await this.#read(start, end)).slice().buffer,
    };
  }

  async #read(start, end) {
    if (this.failure) throw this.failure;
    if (start === end) return EMPTY;
    if (start < this.#start || end > this.#start + this.#window.length) {
      const known = start >= this.#start ? this.#window.subarray(start - this.#start) : EMPTY;
      const windowEnd = Math.min(this.size, Math.max(end, start + WINDOW_BYTES));
      try {
        this.#window = concat([known, await fetchPart(this.address, start + known.length, windowEnd)]);
        this.#start = start;
      } catch (error) {
        throw (this.failure = error);
      }
    }
    return this.#window.subarray(start - this.#start, end - this.#start);
  }
}
