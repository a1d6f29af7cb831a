import { splitList } from '../../lib/format';
import { type Schemas } from '../../lib/api';

type Grant = Schemas['Grant'];

/** A grant as it is edited. `where` is a list of sites or `NAME=VALUE`, depending on `scope`. */
export interface GrantDraft {
  role: Grant['role'];
  scope: 'all' | 'sites' | 'label';
  where: string;
  export: boolean;
  /** Empty for all. */
  cameras: string;
  /** Empty for no limit. */
  minutes: string;
}

export function toDraft({ role, scope, ...grant }: Grant = { role: 'viewer', scope: 'all' }): GrantDraft {
  const common = {
    role,
    export: grant.export ?? false,
    cameras: grant.limits?.cameras?.join(', ') ?? '',
    minutes: String(grant.limits?.last_minutes ?? ''),
  };
  if (scope === 'all') return { ...common, scope, where: '' };
  if ('sites' in scope) return { ...common, scope: 'sites', where: scope.sites.join(', ') };
  return { ...common, scope: 'label', where: `${scope.label.name}=${scope.label.value}` };
}

export const canBeLimited = ({ role }: GrantDraft) => role === 'viewer' || role === 'operator';

/** What can't be read counts as the narrowest limit, never as none. */
function limitsOf({ cameras, minutes }: GrantDraft): Grant['limits'] {
  if (!(cameras + minutes).trim()) return undefined;
  return {
    cameras: cameras.trim() ? splitList(cameras) : undefined,
    last_minutes: minutes.trim() ? Number(/^\s*\d{1,9}\s*$/.exec(minutes) ?? 0) : undefined,
  };
}

export function fromDraft(draft: GrantDraft): Grant {
  const { role, scope, where } = draft;
  const common = {
    role,
    export: draft.export && role !== 'auditor',
    limits: canBeLimited(draft) ? limitsOf(draft) : undefined,
  };
  if (scope === 'all') return { ...common, scope };
  if (scope === 'sites') return { ...common, scope: { sites: splitList(where) } };
  const [name, ...value] = where.split('=');
  return { ...common, scope: { label: { name: name.trim(), value: value.join('=').trim() } } };
}
