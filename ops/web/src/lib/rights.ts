// Decides only which controls are shown. The server checks each request itself.

import type { Schemas } from './api';

export type Right = 'view' | 'export' | 'operate' | 'administer' | 'audit' | 'watch';
type Grant = Schemas['Grant'];
type Place = 'somewhere' | 'everywhere' | { site: string; labels: Record<string, string> };

export function allows(grants: Grant[], right: Right, place: Place): boolean {
  return grants.some((grant) => includes(grant, right) && covers(grant.scope, place));
}

function includes(grant: Grant, right: Right): boolean {
  return {
    view: true,
    export: grant.export === true,
    watch: grant.role !== 'auditor',
    audit: grant.role === 'auditor' || (grant.role === 'administrator' && grant.scope === 'all'),
    operate: grant.role === 'operator' || grant.role === 'administrator',
    administer: grant.role === 'administrator',
  }[right];
}

function covers(scope: Grant['scope'], place: Place): boolean {
  if (scope === 'all' || place === 'somewhere') return true;
  if (place === 'everywhere') return false;
  return 'sites' in scope ? scope.sites.includes(place.site) : place.labels[scope.label.name] === scope.label.value;
}
