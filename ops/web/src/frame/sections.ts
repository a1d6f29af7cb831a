// Which sections the navigation has. It goes by role; a page that isn't listed may still be opened by its address.

import type { Right } from '../lib/rights';

export interface Viewer {
  /** Whether the user has this right at any site. */
  may: (right: Right) => boolean;
  isLiveOnly: boolean;
  isShopkeeper: boolean;
}

const ALL = [
  'sites',
  'problems',
  'alarms',
  'live',
  'timeline',
  'search',
  'drills',
  'exports',
  'hub',
  'audit',
  'approvals',
  'accounts',
] as const;

export function sectionsOf({ may, isLiveOnly, isShopkeeper }: Viewer): (typeof ALL)[number][] {
  // An administrator has these three in the account's menu.
  const isAuditor = may('audit') && !may('administer');
  const isListed: Partial<Record<(typeof ALL)[number], boolean>> = {
    timeline: !isLiveOnly,
    search: !isLiveOnly,
    drills: (may('operate') || isAuditor) && !isShopkeeper,
    hub: may('operate'),
    audit: isAuditor,
    approvals: isAuditor,
    accounts: isAuditor,
  };
  return ALL.filter((section) => isListed[section] ?? true);
}
