import { api, ok, listCameras } from './api';
import { type BarSpan, spansOf, windowFor } from './bar';
import { clock } from './clock.svelte';
import { fleet } from './fleet.svelte';
import { Resource } from './resource.svelte';
import { SECOND } from './time';

/** The limit of `GET /coverage`. */
const CAMERAS_MAX = 100;

/** The spans of each camera of a site. */
export async function loadBars(site: string, cameras: string[], fromUs: number, toUs: number) {
  const bars = new Map<string, BarSpan[]>();
  for (let first = 0; first < cameras.length; first += CAMERAS_MAX) {
    const names = cameras.slice(first, first + CAMERAS_MAX).map((camera) => `${site}/${camera}`);
    const query = { cameras: names.join(), from: String(fromUs), to: String(toUs), points: 400, other_streams: true };
    const answer = await ok(api.GET('/coverage', { params: { query } }));
    for (const bar of answer.cameras) bars.set(bar.camera, spansOf(bar));
  }
  return bars;
}

async function load(site: string) {
  const cameras = await listCameras(site);
  // The last seconds are always still on their way.
  const toUs = clock.nowUs() - 3 * SECOND;
  const fromUs = toUs - windowFor(fleet.sites ?? [], toUs);
  const known = cameras.filter(({ streams }) => streams.length).map(({ camera }) => camera);
  return { cameras, fromUs, toUs, bars: await loadBars(site, known, fromUs, toUs) };
}

/** A site's cameras and what they have recorded lately. */
export class RecentFootage extends Resource<Awaited<ReturnType<typeof load>>> {
  constructor(site: () => string) {
    // A derived value, so that a fresh summary of the same site doesn't start over.
    const id = $derived(site());
    super(() => load(id), { everyMs: 5000 });
  }
}
