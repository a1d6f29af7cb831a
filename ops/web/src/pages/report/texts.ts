import { count, number } from '../../lib/count';

export const report = {
  title: 'Daily report',
  period: 'Period',
  periods: { 1: '24 hours', 7: '7 days', 30: '30 days' } as Record<number, string>,
  csv: 'Download CSV',
  noSites: 'There are no sites yet.',
  complete: (sites: number) => `Everything was recorded at ${count(sites, 'site')}.`,
  withGaps: (n: number, all: number) => `Footage is missing at ${number(n)} of ${count(all, 'site')}.`,
  notKnownAt: (n: number, all: number) => `Not all is known of ${number(n)} of ${count(all, 'site')}.`,
  withoutFootage: (n: number, all: number) => `There is no footage of ${number(n)} of ${count(all, 'site')}.`,
  drillsFailed: (n: number) => `${count(n, 'drill')} failed.`,
  revoked: (sites: string[]) =>
    `Revoked, and not checked: ${sites.length > 3 ? count(sites.length, 'site') : sites.join(', ')}.`,
  drillsIncomplete: 'Drills may be missing: a hub node does not answer.',
  keptLonger: (detail: string) => `Footage ${detail}`,
  summed: 'Lengths of gaps are summed over a site’s cameras.',

  recorded: 'Recorded',
  gaps: 'Gaps',
  takeovers: 'Takeovers',
  drills: 'Drills',
  storage: 'Storage left',
  atLeast: (share: string) => `at least ${share}`,
  inSomeStream: (share: string) => `${share} in some stream`,
  notKnown: 'Not known',
  noFootage: 'No footage',
  none: 'None',
  when: 'When',
  more: (n: number) => `and ${number(n)} more`,
  instead: (stream: string) => `the stream ${stream} was recorded`,
};
