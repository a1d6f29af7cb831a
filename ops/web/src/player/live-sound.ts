import type { Schemas } from '../lib/api';

type Sound = Extract<Schemas['LiveEvent'], { type: 'sound' }>;

/** As far behind its arrival as the picture is. */
const RESERVE_S = 0.2;
/** Sound that would be later than this is dropped. */
const DELAY_MAX_S = 1.5;

const bytesOf = (base64: string) => Uint8Array.from(atob(base64), (letter) => letter.charCodeAt(0));

/** A byte of G.711, from -1 to 1. */
export function expandG711(codec: 'alaw' | 'ulaw', byte: number): number {
  const bits = byte ^ (codec === 'alaw' ? 0xd5 : 0xff);
  const [exponent, step] = [(bits >> 4) & 7, bits & 15];
  const ofAlaw = exponent ? (16 * step + 264) << (exponent - 1) : 16 * step + 8;
  return ((bits & 0x80 ? -1 : 1) * (codec === 'alaw' ? ofAlaw : ((8 * step + 132) << exponent) - 132)) / 32768;
}

/** Plays a camera's sound as it arrives. */
export class LiveSound {
  readonly #context = new AudioContext();
  #decoder?: AudioDecoder;
  #format = '';
  #endS = 0;

  /** Returns false if this browser can't decode it. */
  push({ codec, rate, channels, config, frames }: Sound): boolean {
    // A browser allows that once its user has clicked anywhere.
    if (this.#context.state === 'suspended') void this.#context.resume();
    if (codec === 'alaw' || codec === 'ulaw') {
      const bytes = frames.flatMap((frame) => [...bytesOf(frame)]).filter((_, index) => index % channels === 0);
      this.#play(
        Float32Array.from(bytes, (byte) => expandG711(codec, byte)),
        rate,
      );
      return true;
    }
    if (!globalThis.AudioDecoder) return false;
    const format = [codec, rate, channels, config].join();
    if (format !== this.#format) {
      this.#closeDecoder();
      this.#format = format;
      // After damaged sound, the next begins anew.
      const error = ({ name }: DOMException) => name === 'NotSupportedError' || (this.#format = '');
      this.#decoder = new AudioDecoder({ output: (data) => this.#playDecoded(data), error });
      this.#decoder.configure({
        codec,
        sampleRate: rate,
        numberOfChannels: channels,
        description: config ? bytesOf(config) : undefined,
      });
    }
    if (this.#decoder?.state !== 'configured') return false;
    for (const frame of frames)
      this.#decoder.decode(new EncodedAudioChunk({ type: 'key', timestamp: 0, data: bytesOf(frame) }));
    return true;
  }

  close() {
    this.#closeDecoder();
    void this.#context.close();
  }

  #closeDecoder() {
    if (this.#decoder?.state === 'configured') this.#decoder.close();
  }

  #playDecoded(data: AudioData) {
    const samples = new Float32Array(data.numberOfFrames);
    data.copyTo(samples, { planeIndex: 0, format: 'f32-planar' });
    this.#play(samples, data.sampleRate);
    data.close();
  }

  #play(samples: Float32Array<ArrayBuffer>, sampleRate: number) {
    const { currentTime, destination, state } = this.#context;
    if (state !== 'running' || !samples.length || this.#endS > currentTime + DELAY_MAX_S) return;
    if (this.#endS < currentTime) this.#endS = currentTime + RESERVE_S;
    const buffer = new AudioBuffer({ length: samples.length, sampleRate });
    buffer.copyToChannel(samples, 0);
    const source = new AudioBufferSourceNode(this.#context, { buffer });
    source.connect(destination);
    source.start(this.#endS);
    this.#endS += buffer.duration;
  }
}
