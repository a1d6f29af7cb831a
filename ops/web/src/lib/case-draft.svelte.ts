import type { Schemas } from './api';
import { recall, remember } from './remembered';

interface Collected {
  clips: Schemas['Clip'][];
  stills: Schemas['StillMoment'][];
}

const NAME = 'clips';

/** The clips and stills that somebody collects while watching, by site. They last until the tab is closed. */
class CaseDraft {
  #sites = $derived(recall<[string, Collected][]>('sessionStorage', NAME) ?? []);

  of(site: string): Collected {
    return this.#sites.find(([id]) => id === site)?.[1] ?? { clips: [], stills: [] };
  }

  change(site: string, changes: Partial<Collected>) {
    this.#sites = [...this.#sites.filter(([id]) => id !== site), [site, { ...this.of(site), ...changes }]];
    remember('sessionStorage', NAME, this.#sites);
  }

  /** One that overlaps a clip of its camera makes that longer. */
  addClip(site: string, clip: Schemas['Clip']) {
    const { clips } = this.of(site);
    const known =
      clips.find(
        ({ camera, from_us, to_us }) => camera === clip.camera && from_us <= clip.to_us && clip.from_us <= to_us,
      ) ?? clip;
    const joined = {
      ...known,
      from_us: Math.min(known.from_us, clip.from_us),
      to_us: Math.max(known.to_us, clip.to_us),
    };
    this.change(site, {
      clips: [...clips.filter((one) => one !== known), joined].sort((a, b) => a.from_us - b.from_us),
    });
  }

  addStill(site: string, still: Schemas['StillMoment']) {
    const others = this.of(site).stills.filter(({ camera, at_us }) => camera !== still.camera || at_us !== still.at_us);
    this.change(site, { stills: [...others, still] });
  }
}

export const draft = new CaseDraft();
