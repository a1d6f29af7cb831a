// @ts-check
// How a video follows a playhead. The page behind a link has the files of this folder as they are, so they import nothing.

export const SPEEDS = [0.5, 1, 2, 4, 8, 16, 32, 64];
/** Above this speed only keyframes are shown. */
export const DECODED_SPEED_MAX = 8;
/** Safari stalls at each change of `playbackRate` (WebKit bug 163433), so it catches up by seeking. */
export const KEEPS_RATE = globalThis.navigator?.vendor === 'Apple Computer, Inc.';
/** Less than half of any frame. */
const EXACT_S = 0.002;
/** While skimming, the playhead waits only for a picture that takes longer than this. */
const SKIMMED_WITHIN_MS = 700;

/** @type {WeakMap<HTMLVideoElement, number>} */
const soughtAtMs = new WeakMap();

/**
 * No browser plays like this, so the video stands still and seeks from picture to picture.
 * @param {number} speed
 */
export const isSkimming = (speed) => speed < 0 || speed > DECODED_SPEED_MAX;

/**
 * The playback rate for a video that is behind the playhead.
 * @param {number} behindS
 * @param {number} speed 0 while paused.
 * @returns {number | 'seek'}
 */
export function correct(behindS, speed, keepsRate = KEEPS_RATE) {
  if (Math.abs(behindS) > Math.max(EXACT_S, (keepsRate ? 0.5 : 0.7) * speed)) return 'seek';
  return keepsRate || Math.abs(behindS) < 0.08 * speed ? speed : speed * (1 + Math.sign(behindS) * 0.2);
}

/**
 * Call this several times a second.
 * @param {HTMLVideoElement} video
 * @param {number} positionS
 * @param {number} speed Below 0 it plays backwards.
 * @returns {boolean} Whether the video shows this position.
 */
export function steer(video, positionS, speed) {
  if (video.readyState < video.HAVE_METADATA) return false;
  const behindS = positionS - video.currentTime;
  if (speed === 0 || isSkimming(speed)) video.pause();
  if (isSkimming(speed)) {
    if (video.seeking) return performance.now() - (soughtAtMs.get(video) ?? 0) < SKIMMED_WITHIN_MS;
    if (Math.abs(behindS) > EXACT_S) video.currentTime = positionS;
    soughtAtMs.set(video, performance.now());
    return true;
  }
  // A slow decoder would never finish a seek that is restarted all the time.
  if (video.seeking && Math.abs(behindS) < 2 * speed) return false;
  const rate = correct(behindS, speed);
  if (rate === 'seek') video.currentTime = positionS;
  if (rate === 'seek' || video.seeking || video.readyState < video.HAVE_CURRENT_DATA) return false;
  if (rate && rate !== video.playbackRate) video.playbackRate = rate;
  // A pause may interrupt this; the next call tries again.
  if (rate && video.paused) video.play().catch(() => {});
  return true;
}
