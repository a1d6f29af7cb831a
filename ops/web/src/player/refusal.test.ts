import { expect, test } from 'vitest';
import { refusalOf } from './refusal';

test('only an answer of the API has a reason', () => {
  const body = '{"detail":"this footage is in the object store"}';
  const bodies = [body, new TextEncoder().encode(body).buffer, '<h1>503</h1>', 'null', '{"detail":1}', undefined];
  const reason = 'this footage is in the object store';
  expect(bodies.map(refusalOf)).toEqual([reason, reason, undefined, undefined, undefined, undefined]);
});
