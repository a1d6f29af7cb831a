import type { Schemas } from '../../lib/api';
import { report as texts } from './texts';

type Figures = Pick<Schemas['ReportedSite'], 'recorded_share' | 'recorded_s' | 'missing_s' | 'unknown_s'> & {
  out_of_service?: boolean;
};

/** Rounded down, so that 100% means all. */
export const percent = (share: number) => `${(Math.floor(share * 10_000) / 100).toFixed(2)}%`;

export function describeShare({ recorded_share, recorded_s, missing_s, unknown_s, out_of_service }: Figures): string {
  if (out_of_service) return texts.notInService;
  if (!recorded_s && !missing_s) return unknown_s ? texts.notKnown : texts.noFootage;
  const share = percent(recorded_share ?? 0);
  return unknown_s ? texts.atLeast(share) : share;
}

/** The share that includes smaller streams. Empty if they add nothing. */
export function describeAnyStream(site: Figures & { recorded_instead_s?: number }): string {
  if (!site.recorded_instead_s) return '';
  const all = site.recorded_s + site.missing_s + site.unknown_s;
  return texts.inSomeStream(percent((site.recorded_s + site.recorded_instead_s) / all));
}

/** What there is to say, the worst first. Never empty. */
export function findings(listed: (Figures & { drills: { ok?: boolean | null }[] })[], revoked: string[]): string[] {
  const sites = listed.filter((site) => !site.out_of_service);
  const part = (is: (site: Figures) => boolean, say: (n: number, all: number) => string) => {
    const { length } = sites.filter(is);
    return length ? [say(length, sites.length)] : [];
  };
  const failed = sites.flatMap((site) => site.drills).filter((drill) => drill.ok === false).length;
  const troubles = [
    ...part((site) => site.missing_s > 0, texts.withGaps),
    ...part((site) => site.unknown_s > 0, texts.notKnownAt),
    ...part((site) => !site.recorded_s && !site.missing_s && !site.unknown_s, texts.withoutFootage),
    ...(failed ? [texts.drillsFailed(failed)] : []),
  ];
  const verdict = troubles.length ? troubles : [sites.length ? texts.complete(sites.length) : texts.noSites];
  return [...verdict, ...(revoked.length ? [texts.revoked(revoked)] : [])];
}
