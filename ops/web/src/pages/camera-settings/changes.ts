// Changes of one camera's settings, each with its dry run.

import { api, ok, type Schemas } from '../../lib/api';
import type { Plan } from '../site/settings';

export type Footage = Schemas['FootageSettings'];

export interface Change {
  plan: Plan;
  save: (acceptsDeletion: boolean) => Promise<{ message: string }>;
}

/** What the camera has of its own, and what it would have without that, as far as the hub tells. */
export function layersOf({ own, combined }: Schemas['SiteSettingsView'], camera: string) {
  const ofCamera: Footage = own.site?.cameras?.[camera] ?? {};
  const ofProfiles = Object.entries(combined.site?.cameras?.[camera] ?? {}).filter(
    ([key, value]) => value != null && ofCamera[key as keyof Footage] == null,
  );
  const inherited: Footage = { ...combined.site?.footage, ...Object.fromEntries(ofProfiles) };
  return { own: ofCamera, inherited };
}

/** The request replaces all of a site's settings, so it is made from the latest each time. */
export async function planAtSite(site: string, camera: string, keys: Footage): Promise<Change> {
  const params = { path: { site } };
  async function send(terms: { dry_run?: boolean; accept_deletion?: boolean }) {
    const { own } = await ok(api.GET('/sites/{site}/settings', { params }));
    const cameras = { ...own.site?.cameras, [camera]: { ...own.site?.cameras?.[camera], ...keys } };
    const settings = { ...own, site: { ...own.site, cameras } };
    return ok(api.PUT('/sites/{site}/settings', { params, body: { settings, ...terms } }));
  }
  return { plan: await send({ dry_run: true }), save: (accept_deletion) => send({ accept_deletion }) };
}

export async function planAtHub(rule: Schemas['RetentionRule'], changes: Plan['changes']): Promise<Change> {
  const send = (terms: { dry_run?: boolean; accept_deletion?: boolean }) =>
    ok(api.POST('/retention', { body: { rules: [rule], ...terms } }));
  const { message, is_change, deleted, unknown } = await send({ dry_run: true });
  const notes = is_change ? [message.replace(/^would: /, '')] : [];
  return {
    plan: { changes: is_change ? changes : [], notes, deleted_at_hub: deleted, deleted_at_sites: [], unknown },
    save: (accept_deletion) => send({ accept_deletion }),
  };
}
