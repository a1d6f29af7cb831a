import { splitList } from '../../lib/format';
import { type Schemas } from '../../lib/api';

type Grant = Schemas['Grant'];

/** A grant as it is edited. `where` is a list of sites or `NAME=VALUE`, depending on `scope`. */
export interface GrantDraft {
  role: Grant['role'];
  scope: 'all' | 'sites' | 'label';
  where: string;
  export: boolean;
}

export function toDraft({ role, scope, ...grant }: Grant = { role: 'viewer', scope: 'all' }): GrantDraft {
  const common = { role, export: grant.export ?? false };
  if (scope === 'all') return { ...common, scope, where: '' };
  if ('sites' in scope) return { ...common, scope: 'sites', where: scope.sites.join(', ') };
  return { ...common, scope: 'label', where: `${scope.label.name}=${scope.label.value}` };
}

export function fromDraft({ scope, where, ...common }: GrantDraft): Grant {
  if (scope === 'all') return { ...common, scope };
  if (scope === 'sites') return { ...common, scope: { sites: splitList(where) } };
  const [name, ...value] = where.split('=');
  return { ...common, scope: { label: { name: name.trim(), value: value.join('=').trim() } } };
}
