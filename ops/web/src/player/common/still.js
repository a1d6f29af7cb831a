// @ts-check
// A frame as a file. The words stand below the picture, so that they cover none of it.

/**
 * It takes the picture before it returns, so the video may play on.
 * @param {HTMLVideoElement | ImageBitmap} picture
 * @param {string[]} lines
 * @returns {Promise<Blob>} A PNG file.
 */
export function stillWithBand(picture, lines) {
  const [width, height] =
    'videoWidth' in picture ? [picture.videoWidth, picture.videoHeight] : [picture.width, picture.height];
  const size = Math.max(11, Math.round(width / 64));
  const canvas = document.createElement('canvas');
  [canvas.width, canvas.height] = [width, height + Math.round(size * (1.4 * lines.length + 0.8))];
  const pen = canvas.getContext('2d');
  if (pen) {
    pen.fillRect(0, 0, canvas.width, canvas.height);
    pen.drawImage(picture, 0, 0, width, height);
    [pen.fillStyle, pen.font] = ['#fff', `${size}px sans-serif`];
    lines.forEach((line, index) => pen.fillText(line, size / 2, height + 1.4 * size * (index + 1), width - size));
  }
  return new Promise((resolve, reject) =>
    canvas.toBlob((file) => (file && pen ? resolve(file) : reject(new Error('There is no picture to save.')))),
  );
}

/**
 * A name that every file system takes.
 * @param {string[]} lines Those of the band.
 */
export const nameOfStill = (lines) =>
  `${lines.map((line) => line.replace(/[^\p{L}\p{N}+]+/gu, '-').slice(0, 60)).join('_')}.png`;

/**
 * Hands a file to the browser's downloads.
 * @param {string} name
 * @param {Blob} content
 */
export function saveFile(name, content) {
  const link = document.createElement('a');
  [link.href, link.download] = [URL.createObjectURL(content), name];
  link.click();
  // Safari reads it only after it has asked its user.
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}
