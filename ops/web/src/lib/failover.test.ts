import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { fetchFromAnyNode, Unanswered } from './failover';

type Answer = (signal: AbortSignal) => Promise<Response>;
const well: Answer = () => Promise.resolve(new Response('{}'));
const dead: Answer = () => Promise.reject(new TypeError('Failed to fetch'));
const noNode: Answer = () => Promise.resolve(new Response('<html>', { status: 503 }));
const refusal: Answer = () =>
  Promise.resolve(new Response('{}', { status: 503, headers: { 'content-type': 'application/problem+json' } }));
const after =
  (ms: number): Answer =>
  (signal) =>
    new Promise((resolve, reject) => {
      setTimeout(() => resolve(new Response('{}')), ms);
      signal.onabort = () => reject(signal.reason as Error);
    });

/** The last answer is given again and again. */
async function ask(answers: Answer[], init?: RequestInit) {
  let attempts = 0;
  vi.stubGlobal('fetch', (_: Request, { signal }: { signal: AbortSignal }) =>
    answers[Math.min(attempts++, answers.length - 1)](signal),
  );
  const startMs = Date.now();
  let result: unknown;
  void fetchFromAnyNode(new Request('http://hub.test/api/v1/holds', init)).then(
    ({ status }) => (result = status),
    (error: unknown) => (result = error),
  );
  while (result === undefined) await vi.advanceTimersByTimeAsync(100);
  return { result, attempts, tookMs: Date.now() - startMs };
}

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers().unstubAllGlobals());

test('a read survives a dead node, a load balancer without one, and a node that hangs', async () => {
  const { result, tookMs } = await ask([dead, noNode, after(3_600_000), well]);
  expect(result).toBe(200);
  expect(tookMs).toBeLessThan(10_000);
});

test('a slow answer arrives, a refusal is passed on, and a hub that stays dead is an error', async () => {
  expect(await ask([after(30_000)])).toMatchObject({ result: 200 });
  expect(await ask([refusal])).toMatchObject({ result: 503, attempts: 1 });
  expect((await ask([dead])).result).toBeInstanceOf(TypeError);
});

test('a change is sent once, but its dry run is repeated', async () => {
  const post = (body: object) => ({ method: 'POST', body: JSON.stringify(body) });
  for (const failure of [dead, noNode]) {
    const { result, attempts } = await ask([failure, well], post({ reason: '"dry_run":true' }));
    expect([result instanceof Unanswered, attempts]).toEqual([true, 1]);
    expect(await ask([failure, well], post({ dry_run: true }))).toMatchObject({ result: 200 });
  }
});
