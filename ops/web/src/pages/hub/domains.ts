import type { Schemas } from '../../lib/api';
import { t } from '../../texts';

export type DomainLoss = Schemas['DomainLoss'];

/** What a cell of the table says about the loss of a domain. */
export interface Answer {
  text: string;
  detail?: string;
  isLoss?: boolean;
}

const texts = t.hub.domains;

export function majority({ has_majority }: Pick<DomainLoss, 'has_majority'>): Answer {
  return has_majority ? { text: texts.kept } : { text: texts.lost, detail: texts.nothingDecided, isLoss: true };
}

export function standbys({ has_majority, unplaced }: Pick<DomainLoss, 'has_majority' | 'unplaced'>): Answer {
  const sites = Object.keys(unplaced);
  if (!has_majority) return { text: texts.none, detail: texts.needMajority, isLoss: true };
  if (!sites.length) return { text: texts.everySite };
  return { text: texts.sitesWithout(sites.length), detail: texts.some(sites), isLoss: true };
}

export function issuers({ issuers_lost, issuers_left }: Pick<DomainLoss, 'issuers_lost' | 'issuers_left'>): Answer {
  if (issuers_left.length) return { text: texts.kept, detail: texts.some(issuers_left) };
  return issuers_lost.length
    ? { text: texts.lost, detail: texts.noCertificates, isLoss: true }
    : { text: texts.noIssuer };
}

export function footage(loss: Pick<DomainLoss, 'has_store' | 'sites_losing_footage' | 'cases_lost'>): Answer[] {
  const { has_store, sites_losing_footage: sites, cases_lost } = loss;
  const cases = cases_lost.length ? [{ text: texts.casesLost(cases_lost.length), isLoss: true }] : [];
  if (sites.length)
    return [{ text: texts.footageLost(sites.length), detail: texts.comesBack(sites), isLoss: true }, ...cases];
  return [has_store ? { text: texts.inStore, detail: texts.storeMustSurvive } : { text: texts.noFootage }, ...cases];
}
