import { api, ok, type Schemas } from './api';
import { fleet } from './fleet.svelte';
import { allows, type Right } from './rights';

class Session {
  /** `null` if nobody is signed in; `undefined` until that is known. */
  user = $state.raw<Schemas['Whoami'] | null>();
  isHub = true;

  async load() {
    this.user = await ok(api.GET('/session'));
  }

  /** At one site, or without `site` at all of them. */
  may(right: Right, site?: string): boolean {
    const place = site ? { site, labels: fleet.get(site)?.labels ?? {} } : 'everywhere';
    return allows(this.user?.grants ?? [], right, place);
  }

  maySomewhere(right: Right): boolean {
    return allows(this.user?.grants ?? [], right, 'somewhere');
  }
}

export const session = new Session();
