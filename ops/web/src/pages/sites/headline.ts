import type { Site } from '../../lib/fleet.svelte';
import { t } from '../../texts';
import { countRecording } from './summary';

type Summary = Pick<Site, 'site' | 'state' | 'cameras' | 'recorder_down'>;

export interface Headline {
  /** About all sites. May be empty. */
  lead: string;
  /** The site that is worst off, with the words on both sides of its name. */
  worst?: { site: string; state: Site['state']; before: string; after: string };
}

/** `sites` come with the worst first. `unjoined` counts those that are only described. */
export function headline(sites: Summary[], unjoined: number, joined: number): Headline {
  const progress = unjoined ? t.rollout.progress(joined, joined + unjoined) : '';
  if (!sites.length) return { lead: progress || t.sites.none };
  // Leaves out sites that are being set up, and removed ones whose footage is kept.
  const inService = sites.filter(({ cameras }) => cameras.total);
  const troubled = inService.filter(({ state }) => state !== 'recording');
  const worst = troubled.find(({ state, recorder_down }) => state !== 'on_standby' || recorder_down) ?? troubled.at(0);
  const hasOthers = unjoined > 0 || sites.some(({ state }) => state === 'no_cameras');
  const usesStandby = inService.some(({ cameras }) => cameras.by_standby);
  // Of a single site in trouble, its own sentence says it all.
  const recording =
    worst && inService.length === 1
      ? ''
      : t.sites.headline(countRecording(inService), inService.length, hasOthers, usesStandby);
  return { lead: [progress, recording].filter(Boolean).join(' '), worst: worst && describe(worst) };
}

function describe({ site, state, cameras, recorder_down }: Summary): Headline['worst'] {
  if (state === 'footage_missing' && recorder_down) {
    const [before, after] = t.sites.recorderDownUnrecorded;
    return { site, state, before, after };
  }
  if (state !== 'on_standby') return { site, state, before: '', after: t.sites.worst[state] };
  const [before, after] = recorder_down ? t.sites.recorderDown : t.sites.standbyRecords(cameras.by_standby);
  return { site, state, before, after };
}
