import { api, API, ok, type Schemas } from '../../lib/api';
import { DAY, endOfDay, LOCAL_ZONE, toDay } from '../../lib/time';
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

export const emptyCase = (): CaseDraft => ({
  number: '',
  reason: '',
  holds: false,
  holdDay: toDay(Date.now() * 1000 + 180 * DAY, LOCAL_ZONE),
});

/** The server's message begins with the seconds of all cameras added up, which beside the length of one only confuses. */
export async function orderExport(site: string, body: Schemas['NewExport'], dry_run: boolean) {
  const answer = await ok(
    api.POST('/sites/{site}/exports', { params: { path: { site } }, body: { ...body, other_streams: true, dry_run } }),
  );
  return { ...answer, message: answer.message.replace(/export \d+ s of [^;]+; /, '') };
}

/** The order for the same footage once more. The hold of the first one stays, so none is added. */
function sameOrder(job: Job): Schemas['NewExport'] {
  const { from_us, to_us, clips, incomplete, recorder, time_zone } = job;
  const footage = clips
    ? { clips, stills: job.stills?.map(({ camera, at_us }) => ({ camera, at_us })) }
    : { cameras: job.streams.map((stream) => stream.split('/')[0]), from_us, to_us };
  return { ...footage, case: job.case, incomplete, recorder, time_zone, no_hold: !!job.hold };
}

/** Orders the same footage once more, and returns the path of its page. */
export async function orderAgain(job: Job) {
  const answer = await orderExport(job.site, sameOrder(job), false);
  return `/exports/${answer.export?.id}`;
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
  return (['failed', 'unsigned', 'unconfirmed'] as const).find((one) => verdicts.includes(one)) ?? 'verified';
}

export const hasFailed = (job: Pick<Job, 'state' | 'files'>) => job.state === 'failed' || verdictOf(job) === 'failed';

/** An export of an earlier release only marks its files. */
export const isIncomplete = ({ complete, files }: Pick<Job, 'complete' | 'files'>) =>
  !(complete ?? !files.some((file) => file.incomplete || file.stopped));

export function stateText(job: Pick<Job, 'state' | 'files' | 'complete' | 'deletion_waits'>): string {
  if (job.deletion_waits) return t.exports.deleted;
  if (job.state !== 'done') return t.exports.states[job.state];
  if (hasFailed(job)) return t.exports.checkFailed;
  return isIncomplete(job) ? t.exports.partial : t.exports.states.done;
}

export function linkState(
  link: Pick<Schemas['CaseLink'], 'until_us' | 'withdrawn_us' | 'uses'>,
  nowUs: number,
): 'open' | 'ended' | 'withdrawn' | 'usedUp' {
  if (link.withdrawn_us && link.withdrawn_us < link.until_us) return 'withdrawn';
  if (link.until_us <= nowUs) return 'ended';
  return link.uses < LINK_USES_MAX ? 'open' : 'usedUp';
}
