import { expect, test } from 'vitest';
import type { Schemas } from '../../lib/api';
import { linkState, readCase, stateText, verdictOf, type CaseDraft } from './cases';

const read = (typed: Partial<CaseDraft>) =>
  readCase({ number: '', reason: '', holds: false, holdDay: '2027-05-19', ...typed }, 'Europe/Berlin');

test('an export is a case with both fields, and half a case is not sent', () => {
  expect(read({ number: ' ' })).toEqual({ value: {} });
  expect(read({ number: ' 2026/1187 ', reason: 'Theft ' }).value).toEqual({
    case: { number: '2026/1187', reason: 'Theft' },
  });
  for (const half of [{ number: '7' }, { reason: 'Theft' }, { holds: true }]) {
    expect(read(half).problem).toMatch(/needs/);
  }
});

test('a hold ends with its day in the site’s zone', () => {
  const held = { number: '7', reason: 'Theft', holds: true };
  expect(read(held).value?.hold_until_us).toBe(Date.parse('2027-05-19T21:59:59Z') * 1000);
  expect(read({ ...held, holdDay: '' }).problem).toMatch(/day/);
});

function file(verdict?: Schemas['FileVerdict'], incomplete = false): Schemas['ExportedFile'] {
  const check = verdict && { verdict, signers: [], remarks: [], gaps: [], spans: [], sources: [] };
  return { name: 'a.mp4', camera: 'till', bytes: 1, gaps: 0, incomplete, check };
}

test('an export is as good as its worst file', () => {
  expect(verdictOf({ files: [file('verified')] })).toBe('verified');
  expect(verdictOf({ files: [file('verified'), file()] })).toBe('unsigned');
  expect(verdictOf({ files: [file('verified'), file('unconfirmed')] })).toBe('unconfirmed');
  expect(stateText({ state: 'done', files: [file('unconfirmed')] })).toBe('Ready');
  expect(stateText({ state: 'done', files: [file('unsigned')] })).toBe('Ready');
  expect(stateText({ state: 'done', files: [file('verified', true)] })).toBe('Incomplete');
  expect(stateText({ state: 'done', files: [file('verified', true), file('failed')] })).toBe('Check failed');
  expect(stateText({ state: 'done', files: [file('verified')], complete: false })).toBe('Incomplete');
  expect(stateText({ state: 'done', files: [file('verified', true)], complete: true })).toBe('Ready');
  expect(stateText({ state: 'running', files: [file('verified', true)] })).toBe('Exporting');
});

test('a link is open until it ends, is withdrawn or is used up', () => {
  const link = { until_us: 100, uses: 999 };
  expect([99, 100].map((nowUs) => linkState(link, nowUs))).toEqual(['open', 'ended']);
  expect(linkState({ ...link, uses: 1000 }, 99)).toBe('usedUp');
  expect(linkState({ ...link, withdrawn_us: 50 }, 49)).toBe('withdrawn');
  expect(linkState({ ...link, withdrawn_us: 150 }, 200)).toBe('ended');
});
