import { count } from '../../lib/count';

/** The first few names of a list that may have thousands. */
function some(names: string[]): string {
  const shown = names.length > 4 ? [...names.slice(0, 3), `${names.length - 3} more`] : names;
  return new Intl.ListFormat('en-GB').format(shown);
}

export const domains = {
  title: 'If a domain is lost',
  domain: 'Domain',
  down: (nodes: string[]) =>
    `This counts ${some(nodes)} as lost too, since ${nodes.length === 1 ? 'it is' : 'they are'} down now.`,

  majority: 'Majority',
  kept: 'Kept',
  lost: 'Lost',
  nothingDecided: 'Nothing can be decided or changed.',

  standbys: 'Standbys',
  everySite: 'For every site',
  none: 'None',
  needMajority: 'They need a majority to start.',
  sitesWithout: (n: number) => `${count(n, 'site')} without`,

  issuers: 'Issuers',
  noIssuer: 'None there',
  noCertificates: 'No machine can join or renew its certificate.',

  footage: 'Footage',
  inStore: 'In the object store',
  storeMustSurvive: 'The store must outlive the domain too.',
  noFootage: 'None there',
  footageLost: (sites: number) => `Lost for ${count(sites, 'site')}`,
  comesBack: (sites: string[]) => `Of ${some(sites)}, only what is still at the site comes back.`,
  casesLost: (n: number) => `${count(n, 'case')} lost`,
  some,
};
