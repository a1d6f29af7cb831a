import { API, type Schemas } from '../../lib/api';
import { endOfDay } from '../../lib/time';
import type { Reading } from '../../lib/typed';
import { t } from '../../texts';

type Job = Schemas['Job'];

/** After so many, the server refuses a link. */
const LINK_USES_MAX = 1000;

export interface CaseDraft {
  number: string;
  reason: string;
  holds: boolean;
  /** Such as `2026-11-19`. */
  holdDay: string;
}

/** What the fields of a case add to an export. Nothing that was typed or ticked is silently dropped. */
export function readCase(
  draft: CaseDraft,
  zone: string,
): Reading<Pick<Schemas['NewExport'], 'case' | 'hold_until_us'>> {
  const [number, reason] = [draft.number.trim(), draft.reason.trim()];
  if (!number && !reason) return draft.holds ? { problem: t.exports.hold.needsCase } : { value: {} };
  if (!number || !reason) return { problem: t.exports.case.needsBoth };
  if (!draft.holds) return { value: { case: { number, reason } } };
  const hold_until_us = endOfDay(draft.holdDay, zone);
  return hold_until_us ? { value: { case: { number, reason }, hold_until_us } } : { problem: t.exports.hold.needsDay };
}

export const fileUrl = (job: Job, name: string) => `${API}/exports/${job.id}/files/${encodeURIComponent(name)}`;

/** The worst of its files. Those of earlier releases weren't checked, and are unsigned. */
export function verdictOf({ files }: Pick<Job, 'files'>): Schemas['FileVerdict'] {
  const verdicts = files.map((file) => file.check?.verdict ?? 'unsigned');
  if (verdicts.includes('failed')) return 'failed';
  return verdicts.includes('unsigned') ? 'unsigned' : 'verified';
}

export const hasFailed = (job: Pick<Job, 'state' | 'files'>) => job.state === 'failed' || verdictOf(job) === 'failed';

export function stateText(job: Pick<Job, 'state' | 'files' | 'deletion_waits'>): string {
  if (job.deletion_waits) return t.exports.deleted;
  if (job.state !== 'done') return t.exports.states[job.state];
  if (hasFailed(job)) return t.exports.checkFailed;
  return job.files.some((file) => file.incomplete) ? t.exports.partial : t.exports.states.done;
}

export function linkState(
  link: Pick<Schemas['CaseLink'], 'until_us' | 'withdrawn_us' | 'uses'>,
  nowUs: number,
): 'open' | 'ended' | 'withdrawn' | 'usedUp' {
  if (link.withdrawn_us && link.withdrawn_us < link.until_us) return 'withdrawn';
  if (link.until_us <= nowUs) return 'ended';
  return link.uses < LINK_USES_MAX ? 'open' : 'usedUp';
}
