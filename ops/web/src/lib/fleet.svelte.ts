import { untrack } from 'svelte';
import { allPages, api, API, ApiError, ok, type Schemas } from './api';
import { cameraNames } from './camera-names.svelte';
import { commonZone } from './time';

export type Site = Schemas['SiteSummary'];

/** For figures such as delay and backlog, which change without an event. */
const REFRESH_MS = 10_000;
/** Events come in bursts. */
const GATHER_MS = 300;
const RECONNECT_MS = 2000;
const collator = new Intl.Collator(undefined, { numeric: true });

/** All sites that the user may see, the worst first, kept up to date. */
class Fleet {
  sites = $state.raw<Site[]>();
  /** By site, for those that aren't set up yet. Only a hub has any. */
  nextSteps = $state.raw(new Map<string, Schemas['NextStep']>());
  /** The sites that are only described. */
  unjoined = $state.raw(new Set<string>());
  joined = $state(0);
  error = $state.raw<ApiError>();
  readonly #byId = $derived(new Map(this.sites?.map((site) => [site.site, site])));
  /** IDs and names, by name. */
  readonly options = $derived(
    [...this.#byId.keys()].map((site) => [site, this.name(site)] as const).sort((a, b) => collator.compare(a[1], b[1])),
  );
  readonly #commonZone = $derived(commonZone(this.sites?.map((site) => site.time_zone) ?? []));
  #events?: EventSource;
  #reconnecting?: ReturnType<typeof setTimeout>;
  #isHub = false;
  #loading = false;
  #outdated = false;

  get(site: string): Site | undefined {
    return this.#byId.get(site);
  }

  /** At a site's machine: whether it is another site, of which this one is the partner. */
  isCopy(site: string): boolean {
    return this.get(site)?.is_copy ?? false;
  }

  isUnjoined(site: string): boolean {
    return this.unjoined.has(site);
  }

  labels(site: string): Record<string, string> {
    return (this.isUnjoined(site) ? this.nextSteps.get(site) : this.get(site))?.labels ?? {};
  }

  name(site: string): string {
    return this.labels(site).name || site;
  }

  /** Without a site, or if its zone isn't known: the zone that all sites share, or else the viewer's own. */
  zone(site?: string | null): string {
    return this.get(site ?? '')?.time_zone ?? this.#commonZone;
  }

  /** Follows the server until the returned function is called. */
  follow(isHub: boolean): () => void {
    this.#isHub = isHub;
    // Browsers open only six HTTP/1.1 connections to a server, so hidden tabs give theirs up.
    const sync = () => (document.hidden ? this.#events?.close() : this.#resume());
    const timer = setInterval(sync, REFRESH_MS);
    document.addEventListener('visibilitychange', sync);
    untrack(sync);
    return () => {
      clearInterval(timer);
      clearTimeout(this.#reconnecting);
      document.removeEventListener('visibilitychange', sync);
      this.#events?.close();
      this.#events = this.sites = undefined;
    };
  }

  /** Gives up the stream of changes, whose node may be gone, and opens another. */
  readonly reconnect = () => {
    if (!this.#events || document.hidden) return;
    this.#events.close();
    this.#resume();
  };

  readonly reload = async () => {
    this.#outdated = true;
    if (this.#loading) return;
    this.#loading = true;
    while (this.#outdated) {
      this.#outdated = false;
      await this.#load();
      await new Promise((resolve) => setTimeout(resolve, GATHER_MS));
    }
    this.#loading = false;
  };

  #resume() {
    void this.reload();
    if (this.#events && this.#events.readyState !== EventSource.CLOSED) return;
    clearTimeout(this.#reconnecting);
    cameraNames.refresh();
    this.#events = new EventSource(`${API}/changes`);
    // Browsers connect again by themselves, but not after a load balancer's error page.
    this.#events.onerror = () => {
      if (this.#events?.readyState === EventSource.CLOSED)
        this.#reconnecting = setTimeout(this.reconnect, RECONNECT_MS);
    };
    for (const name of ['ready', 'reset', 'site', 'problem']) this.#events.addEventListener(name, this.reload);
    this.#events.addEventListener('reset', cameraNames.refresh);
    this.#events.addEventListener('camera', ({ data }) => {
      const { value } = JSON.parse(data) as { value: Schemas['Camera'] | null };
      if (value) cameraNames.learn(value);
    });
  }

  async #load() {
    try {
      // First, so that a site that joins in between is in both answers instead of neither.
      const status = this.#isHub ? await ok(api.GET('/fleet/status')) : undefined;
      const pages = await allPages((cursor) => ok(api.GET('/sites', { params: { query: { strip: true, cursor } } })));
      // A site whose state changes between two pages may be on both.
      const unique = new Map(pages.flatMap((page) => page.sites).map((site) => [site.site, site]));
      this.sites = [...unique.values()];
      const isUnjoined = ({ site, state }: Schemas['SiteDelivery']) =>
        state === 'not_joined' && !unique.get(site)?.cameras.total;
      this.unjoined = new Set(status?.sites.filter(isUnjoined).map(({ site }) => site));
      this.joined = (status?.sites.length ?? 0) - this.unjoined.size;
      this.nextSteps = new Map(Object.entries(status?.next_steps ?? {}));
      this.error = undefined;
    } catch (error) {
      this.error = ApiError.from(error);
    }
  }
}

export const fleet = new Fleet();
