// How the page behind a link reads a video that is larger than its window.

import { expect, test } from 'vitest';
import bytes from '../../../../verifier/bytes.js?raw';
import remoteFile from '../../../../verifier/link/remote-file.js?raw';

const MIB = 1 << 20;

test('a video is fetched once, in windows, and every slice has its own bytes', async () => {
  const video = new Uint8Array(Uint32Array.from({ length: 3.5 * MIB }, (_, index) => index).buffer);
  const fetched: number[] = [];
  const fetch = async (_: string, { headers }: { headers: { Range: string } }) => {
    const [first, last] = headers.Range.match(/\d+/g)!.map(Number);
    fetched.push(last + 1 - first);
    return new Response(video.slice(first, last + 1));
  };
  const RemoteFile = new Function('fetch', `${bytes}${remoteFile}; return RemoteFile`)(fetch);
  const inner: Blob = new RemoteFile('/a.mp4', video.length).asBlob().slice(44);
  let position = 0;
  for (const length of [0, 8, 3 * MIB, 2 * MIB, 5 * MIB, 1, 9 * MIB]) {
    const read = Buffer.from(await inner.slice(position, position + length).arrayBuffer());
    expect(read.equals(video.subarray(44 + position, 44 + position + length))).toBe(true);
    position += length;
  }
  expect(fetched.reduce((all, one) => all + one)).toBe(inner.size);
  expect(Math.max(...fetched)).toBeLessThanOrEqual(4 * MIB);
});
