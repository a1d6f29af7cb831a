import { execFileSync } from 'node:child_process';
import { expect, type Locator, type Page } from '@playwright/test';

/** When the pictures of test cameras with `clock=1` were captured, in Unix milliseconds, and when they were read. */
export async function readClocks(pictures: Locator): Promise<{ capturedMs: number; nowMs: number }[]> {
  await pictures.first().waitFor();
  return pictures.locator('video').evaluateAll(clocksOf);
}

/** Runs in the page. */
export function clocksOf(videos: HTMLVideoElement[]): { capturedMs: number; nowMs: number }[] {
  const BITS = 20;
  const canvas = new OffscreenCanvas(BITS, 1).getContext('2d', { willReadFrequently: true })!;
  canvas.imageSmoothingEnabled = false;
  return videos.map((video) => {
    canvas.clearRect(0, 0, BITS, 1);
    canvas.drawImage(video, 0, 2, video.videoWidth, 1, 0, 0, BITS, 1);
    const nowMs = Date.now();
    const greens = canvas.getImageData(0, 0, BITS, 1).data.filter((_, index) => index % 4 === 1);
    const lowBits = greens.reduce((bits, green) => bits * 2 + Number(green > 127), 0);
    return { capturedMs: nowMs - ((nowMs - lowBits) % 2 ** BITS), nowMs };
  });
}

/** The same for every frame of a file, by ffmpeg. */
export function decodeClocks(address: string): number[] {
  const BITS = 20;
  const filter = `format=gray,crop=iw:1:0:2,scale=${BITS}:1:flags=neighbor`;
  const args = ['-v', 'error', '-i', address, '-vf', filter, '-fps_mode', 'passthrough', '-f', 'rawvideo', '-'];
  const [greys, nowMs] = [execFileSync('ffmpeg', args, { env: { PATH: process.env.PATH } }), Date.now()];
  return Array.from({ length: greys.length / BITS }, (_, frame) => {
    const lowBits = greys
      .subarray(frame * BITS, (frame + 1) * BITS)
      .reduce((bits, grey) => bits * 2 + Number(grey > 127), 0);
    return nowMs - ((nowMs - lowBits) % 2 ** BITS);
  });
}

/** Waits until more frames are decoded than one keyframe interval has. */
export async function expectMoving(picture: Locator) {
  const decoded = () =>
    picture.locator('video').evaluate((video: HTMLVideoElement) => video.getVideoPlaybackQuality().totalVideoFrames);
  // The count starts again with each source.
  let least = Infinity;
  const progress = async () => {
    const frames = await decoded();
    least = Math.min(least, frames);
    return frames - least;
  };
  try {
    await expect.poll(progress, { intervals: [200] }).toBeGreaterThan(15);
  } catch (cause) {
    throw new Error(`The picture stands still: ${await describeVideo(picture)}`, { cause });
  }
}

function describeVideo(picture: Locator): Promise<string> {
  return picture.locator('video').evaluate((video: HTMLVideoElement) => {
    const { currentTime, readyState, seeking, paused, buffered, error } = video;
    const ranges = Array.from({ length: buffered.length }, (_, index) => [buffered.start(index), buffered.end(index)]);
    const text = video.parentElement?.innerText;
    return JSON.stringify({ text, currentTime, readyState, seeking, paused, ranges, error: error?.message });
  });
}

/** Watches a camera on a socket of its own. Returns the length of each piece after the first two seconds. */
export function pieceLengthsMs(page: Page, site: string, camera: string, count: number): Promise<number[]> {
  return page.evaluate(
    ({ site, camera, count }) => {
      const socket = new WebSocket(`${location.origin.replace('http', 'ws')}/api/v1/live`);
      socket.binaryType = 'arraybuffer';
      socket.onopen = () => socket.send(JSON.stringify({ type: 'watch', tile: 1, site, camera }));
      const startsMs: number[] = [];
      return new Promise<number[]>((resolve) => {
        socket.onmessage = ({ data }) => {
          const box = typeof data === 'string' ? -1 : new TextDecoder('latin1').decode(data).indexOf('tfdt');
          const startMs = box < 0 ? 0 : Number(new DataView(data).getBigUint64(box + 8)) / 90;
          if (startMs < 2000 || startsMs.push(startMs) <= count) return;
          socket.close();
          resolve(startsMs.slice(1).map((start, index) => start - startsMs[index]));
        };
      });
    },
    { site, camera, count },
  );
}
