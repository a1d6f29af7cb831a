import { expect, test } from 'vitest';
import { ok } from './api';

test('no text of an answer turns the writing direction of a page', async () => {
  const data = { sites: [{ labels: { name: 'שלום \u202egpj.exe\u2066' }, since: null, cameras: 2 }] };
  expect(await ok(Promise.resolve({ data, response: new Response() }))).toEqual({
    sites: [{ labels: { name: 'שלום gpj.exe' }, since: null, cameras: 2 }],
  });
  const refusal = { error: { detail: 'no \u202esite' }, response: new Response(null, { status: 404 }) };
  await expect(ok(Promise.resolve(refusal))).rejects.toThrow('No site.');
});
