// How the page behind a link reads a video that is larger than its window.

import { expect, test } from 'vitest';
import bytes from '../../../../../site-agent/serve/verifier/bytes.js?raw';
import remoteFile from '../../../../../site-agent/serve/verifier/link/remote-file.js?raw';

type Constructor = new (address: string, size: number) => { asBlob(): Blob };

const MIB = 1 << 20;

test('a video is fetched once, in windows, and every slice has its own bytes', async () => {
  const video = new Uint8Array(Uint32Array.from({ length: 3.5 * MIB }, (_, index) => index).buffer);
  const fetched: number[] = [];
  const fetch = (_: string, { headers }: { headers: { Range: string } }) => {
    const [first, last] = headers.Range.match(/\d+/g)!.map(Number);
    fetched.push(last + 1 - first);
    return Promise.resolve(new Response(video.slice(first, last + 1)));
  };
  // eslint-disable-next-line @typescript-eslint/no-implied-eval -- the page's scripts are no modules
  const load = new Function('fetch', `${bytes}${remoteFile}; return RemoteFile`) as (
    given: typeof fetch,
  ) => Constructor;
  const RemoteFile = load(fetch);
  const inner = new RemoteFile('/a.mp4', video.length).asBlob().slice(44);
  let position = 0;
  for (const length of [0, 8, 3 * MIB, 2 * MIB, 5 * MIB, 1, 9 * MIB]) {
    const read = Buffer.from(await inner.slice(position, position + length).arrayBuffer());
    expect(read.equals(video.subarray(44 + position, 44 + position + length))).toBe(true);
    position += length;
  }
  expect(fetched.reduce((all, one) => all + one)).toBe(inner.size);
  expect(Math.max(...fetched)).toBeLessThanOrEqual(4 * MIB);
});
