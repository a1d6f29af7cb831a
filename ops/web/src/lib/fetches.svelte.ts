import { t } from '../texts';
import { api, ok, type Schemas } from './api';
import { formatBytes } from './format';
import { Resource } from './resource.svelte';
import { session } from './session.svelte';
import { mainStreamOf } from './streams';

type Camera = Schemas['Camera'];
type Fetch = Schemas['FetchProgress'];

const REMEMBERED_MAX = 64;
/** The fetches that this tab has asked for, the latest first. They outlast a change of the page. */
let asked = $state.raw<Fetch[]>([]);

export const mayFetch = (camera: Camera) =>
  session.isHub && session.may('operate', camera.site) && mainStreamOf(camera)?.replicate !== 'never';

export async function fetchMainStream(of: Camera, fromUs: number, toUs: number): Promise<Fetch> {
  const params = { path: { site: of.site, camera: of.camera } };
  const body = { stream: mainStreamOf(of)?.stream, from_us: Math.round(fromUs), to_us: Math.round(toUs) };
  const fetch = await ok(api.POST('/sites/{site}/cameras/{camera}/fetch', { params, body }));
  asked = [fetch, ...asked].slice(0, REMEMBERED_MAX);
  return fetch;
}

/** The fetch that this tab has asked for of a camera's moment. */
export const fetchAt = ({ site, camera }: Camera, at: number) =>
  asked.find((one) => one.site === site && one.camera === camera && one.from_us <= at && at < one.to_us);

/** Footage can be played before it is in the object store, which `done` waits for. */
const isOver = ({ done, pending, left }: Fetch) => done || (!pending && !left.segments);
const progressOf = ({ id }: Fetch) => ok(api.GET('/fetches/{id}', { params: { path: { id: String(id) } } }));

/** Follows fetches until their footage is at the hub. */
export class FetchWatch extends Resource<Fetch[]> {
  constructor(fetches: () => Fetch[]) {
    super(() => Promise.all(fetches().map(progressOf)), { everyMs: 1000, until: (all) => all.every(isOver) });
  }

  get hasArrived(): boolean {
    return !!this.value?.every(isOver) && this.value.some(({ held }) => held.segments);
  }

  /** How far they are, in words. Empty if there are none, or if that isn't known. */
  get text(): string {
    if (!this.value?.length || this.error) return '';
    const open = this.value.filter((one) => !isOver(one));
    if (!open.length) return this.hasArrived ? t.player.fetched : t.player.fetchedNothing;
    if (open.some(({ connected }) => !connected)) return t.player.fetchWaits;
    const bytes = open.reduce((sum, { left }) => sum + left.bytes, 0);
    return t.player.fetching(bytes ? formatBytes(bytes) : '');
  }
}
