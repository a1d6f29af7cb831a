import { untrack } from 'svelte';
import type { Query } from './links';
import { MINUTE, SECOND } from './time';

/** The camera and time that somebody was last looking at, which the menu takes along to the next page. */
class Watching {
  /** Of a page whose address doesn't name it. */
  pageSite = $state<string>();
  #last = $state.raw<{ site: string; camera?: string | null; at?: number }>();

  /** Without a time, that of the same site stays. */
  note(site: string, camera?: string | null, at?: number) {
    const last = untrack(() => this.#last);
    this.#last = { site, camera, at: at ?? (last?.site === site ? last.at : undefined) };
  }

  /** Call this while a page is set up. */
  bePageOf(site: () => string | undefined) {
    $effect(() => {
      this.pageSite = site();
      return () => (this.pageSite = undefined);
    });
  }

  /** For a link to a section of the menu. */
  queryOf(section: string, site = this.#last?.site): Query {
    const { camera, at } = this.#last && this.#last.site === site ? this.#last : { camera: null, at: undefined };
    if (section === 'timeline') return { site, camera, at };
    if (section === 'live' || section === 'search') return { site, camera };
    const from = at && at - (at % SECOND) - MINUTE;
    return section === 'exports' ? { site, cameras: camera, from, to: from && from + 2 * MINUTE } : {};
  }
}

export const watching = new Watching();
