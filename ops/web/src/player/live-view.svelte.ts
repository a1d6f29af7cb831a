import type { Schemas } from '../lib/api';
import type { TileEvent, TileListener } from './live-connection';
import { canDecode, LivePlayer } from './live-player';
import { LiveSound } from './live-sound';

const RETRY_MS = 2000;

/** What one live tile shows. */
export class LiveView implements TileListener {
  source = $state.raw<Extract<TileEvent, { type: 'start' }>>();
  outage = $state.raw<{ cause: string; detail: string; sinceUs?: number }>();
  recorders = $state.raw<Schemas['Recorder'][]>([]);
  shownUs = $state<number>();
  /** Counts up when the stream has to be requested again. */
  attempt = $state(0);
  isSoundUndecodable = $state(false);
  #sound?: LiveSound;
  video?: HTMLVideoElement;
  #player?: LivePlayer;
  #retry?: ReturnType<typeof setTimeout>;

  handleEvent(event: TileEvent) {
    if (event.type === 'recorders') this.recorders = event.recorders;
    else if (event.type === 'sound') this.isSoundUndecodable = !(this.#sound ??= new LiveSound()).push(event);
    else if (event.type === 'disconnected') this.#interrupt('disconnected');
    else if (event.type === 'unavailable') this.#interrupt(event.cause, event.detail, event.since_us ?? undefined);
    else if (!canDecode(event.codec)) this.#interrupt('undecodable', event.codec);
    else if (this.video) {
      this.stop();
      this.#player = new LivePlayer(this.video, event.codec, () => this.#fail());
      this.source = event;
      this.outage = undefined;
    }
  }

  handleVideo(mp4: Uint8Array<ArrayBuffer>, epochUs: number) {
    this.#player?.push(mp4, epochUs);
  }

  updateTime() {
    this.shownUs = this.#player?.shownUs ?? this.shownUs;
  }

  stop() {
    clearTimeout(this.#retry);
    this.#player?.close();
    this.#sound?.close();
    this.#player = this.#sound = undefined;
  }

  #interrupt(cause: string, detail = '', sinceUs = this.shownUs) {
    this.stop();
    this.source = undefined;
    this.outage = { cause, detail, sinceUs };
    if (cause === 'rate_limited') this.#retryLater();
  }

  #fail() {
    this.#interrupt('undecodable');
    this.#retryLater();
  }

  #retryLater() {
    this.#retry = setTimeout(() => this.attempt++, RETRY_MS);
  }
}
