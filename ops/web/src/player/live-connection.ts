import type { Schemas } from '../lib/api';

export type TileEvent = Exclude<Schemas['LiveEvent'], { type: 'alive' }> | { type: 'disconnected' };

export interface WatchRequest {
  site: string;
  camera: string;
  recorder?: Schemas['Recorder'];
  h265?: boolean;
  small?: boolean;
  sound?: boolean;
}

export interface TileListener {
  handleEvent(event: TileEvent): void;
  /** `epochUs` is the time of day at time 0 of the video. */
  handleVideo(mp4: Uint8Array<ArrayBuffer>, epochUs: number): void;
}

/** The server sends something every 3 s. Browsers take minutes to notice a dead connection. */
const SILENCE_MS = 7000;
const RECONNECT_MS = 500;
const HEADER_BYTES = 12;

/** One WebSocket for all tiles. It reconnects by itself. */
export class LiveConnection {
  readonly #tiles = new Map<number, { request: WatchRequest; listener: TileListener }>();
  #lastTile = 0;
  #socket?: WebSocket;
  #timer?: ReturnType<typeof setTimeout>;

  constructor(private readonly openSocket: () => WebSocket) {
    this.#connect();
  }

  /** Returns the function that stops watching. Numbers aren't reused, so late messages reach no other tile. */
  watch(request: WatchRequest, listener: TileListener): () => void {
    const tile = ++this.#lastTile;
    this.#tiles.set(tile, { request, listener });
    this.#send({ type: 'watch', tile, ...request });
    return () => {
      this.#tiles.delete(tile);
      this.#send({ type: 'stop', tile });
    };
  }

  close() {
    clearTimeout(this.#timer);
    if (!this.#socket) return;
    this.#socket.onclose = this.#socket.onmessage = null;
    this.#socket.close();
    this.#socket = undefined;
  }

  #connect() {
    const socket = (this.#socket = this.openSocket());
    socket.binaryType = 'arraybuffer';
    socket.onopen = () => this.#tiles.forEach(({ request }, tile) => this.#send({ type: 'watch', tile, ...request }));
    socket.onmessage = ({ data }) => this.#receive(data);
    socket.onclose = () => this.#reconnect();
    this.#expectMessage();
  }

  #reconnect() {
    this.close();
    this.#tiles.forEach(({ listener }) => listener.handleEvent({ type: 'disconnected' }));
    this.#timer = setTimeout(() => this.#connect(), RECONNECT_MS * (1 + Math.random()));
  }

  #expectMessage() {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#reconnect(), SILENCE_MS);
  }

  #receive(data: string | ArrayBuffer) {
    this.#expectMessage();
    if (typeof data === 'string') {
      const event: Schemas['LiveEvent'] = JSON.parse(data);
      if (event.type !== 'alive') this.#tiles.get(event.tile)?.listener.handleEvent(event);
      return;
    }
    const header = new DataView(data);
    const listener = this.#tiles.get(header.getUint32(0))?.listener;
    listener?.handleVideo(new Uint8Array(data, HEADER_BYTES), Number(header.getBigInt64(4)));
  }

  #send(request: object) {
    if (this.#socket && this.#socket.readyState === this.#socket.OPEN) this.#socket.send(JSON.stringify(request));
  }
}
