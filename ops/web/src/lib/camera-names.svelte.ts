import { SvelteMap } from 'svelte/reactivity';
import { listCameras, type Schemas } from './api';

/** With more, one list of all cameras is cheaper than one for each site. */
const SITES_AT_ONCE_MAX = 4;

/** What people call cameras, for pages whose data has only their IDs. A site's names are loaded when one is needed. */
class CameraNames {
  readonly #names = new SvelteMap<string, string>();
  readonly #asked = new Set<string>();
  #wanted: string[] = [];
  #round = $state(0);

  /** The ID until the name is known, and for a camera that is gone. */
  of(site: string | null | undefined, camera: string): string {
    void this.#round;
    if (site && !this.#asked.has(site)) {
      this.#asked.add(site);
      if (this.#wanted.push(site) === 1) setTimeout(() => void this.#load());
    }
    return this.#names.get(`${site}/${camera}`) || camera;
  }

  learn({ site, camera, name }: Pick<Schemas['Camera'], 'site' | 'camera' | 'name'>) {
    if (this.#asked.has(site)) this.#names.set(`${site}/${camera}`, name);
  }

  /** After changes may have been missed. The names stay until they are loaded again. */
  readonly refresh = () => {
    this.#asked.clear();
    this.#round++;
  };

  async #load() {
    const sites = this.#wanted.splice(0);
    const lists = sites.length > SITES_AT_ONCE_MAX ? [listCameras()] : sites.map((site) => listCameras(site));
    for (const list of await Promise.allSettled(lists))
      if (list.status === 'fulfilled') list.value.forEach((camera) => this.learn(camera));
  }
}

export const cameraNames = new CameraNames();
