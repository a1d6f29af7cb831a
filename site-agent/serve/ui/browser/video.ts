import { expect, type Locator } from '@playwright/test';

/** When the pictures of test cameras with `clock=1` were captured, in Unix milliseconds, and when they were read. */
export async function readClocks(pictures: Locator): Promise<{ capturedMs: number; nowMs: number }[]> {
  await pictures.first().waitFor();
  return pictures.locator('video').evaluateAll((videos: HTMLVideoElement[]) => {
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
  await expect.poll(progress, { intervals: [200] }).toBeGreaterThan(15);
}
