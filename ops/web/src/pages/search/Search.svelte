<!-- @component The search lives in the address, so that it can be passed on and come back to. -->
<script lang="ts">
  import Head from '../../components/Head.svelte';
  import Loaded from '../../components/Loaded.svelte';
  import OutOfSight from '../../components/OutOfSight.svelte';
  import Pager from '../../components/Pager.svelte';
  import Refusal from '../../components/Refusal.svelte';
  import { isUndetectable, keyOf, listEvents, titleOf, type TypedEvent } from '../../events/events';
  import { listCameras, sentence } from '../../lib/api';
  import { clock } from '../../lib/clock.svelte';
  import { fleet } from '../../lib/fleet.svelte';
  import { splitList } from '../../lib/format';
  import type { Query } from '../../lib/links';
  import { Resource } from '../../lib/resource.svelte';
  import { router } from '../../lib/router.svelte';
  import { sight } from '../../lib/sight.svelte';
  import { DAY, formatRange } from '../../lib/time';
  import { watching } from '../../lib/watching.svelte';
  import { t } from '../../texts';
  import AreaField from './AreaField.svelte';
  import Filters from './Filters.svelte';
  import NoEvents from './NoEvents.svelte';
  import { readQuery, toFilter } from './query';
  import Result from './Result.svelte';
  import Several from './Several.svelte';

  /** The cameras of more sites aren't offered. */
  const SITES_MAX = 10;
  const UNSEEN_MAX = 5;
  const RETRY_MS = 5000;

  const query = $derived(readQuery(router.query, clock.nowUs()));
  const sites = $derived(query.sites.length ? query.sites : fleet.options.map(([site]) => site));
  const zone = $derived(fleet.zone(sites.length === 1 ? sites[0] : undefined));
  // A text, so that the cameras are loaded again only if the sites differ.
  const listed = $derived(sites.length > SITES_MAX ? '' : sites.join());
  const list = new Resource(async () => (await Promise.all(splitList(listed).map((site) => listCameras(site)))).flat());
  const known = $derived(list.value ?? []);
  const searched = $derived(known.filter(({ camera }) => !query.cameras.length || query.cameras.includes(camera)));
  const only = $derived(searched.length === 1 ? searched[0] : undefined);

  const page = new Resource(() => (query.fromUs < query.toUs ? listEvents(toFilter(query)) : undefined), {
    everyMs: RETRY_MS,
    until: ({ elsewhere }) => !elsewhere.length,
  });

  // The time of an event has footage even where little else is sent. It stays, so that the picture doesn't change under the pointer.
  let pictured = $state.raw<TypedEvent>();
  const isOfOnly = (event?: TypedEvent) => !!event && event.site === only?.site && event.camera === only?.camera;
  $effect(() => {
    if (!isOfOnly(pictured)) pictured = page.value?.events.find(isOfOnly);
  });

  $effect(() => watching.note(query.sites[0] ?? '', query.cameras.length === 1 ? query.cameras[0] : null));

  /** The searched cameras of the first site at which the user may not see all of this period. */
  function unseenWithin(from: number, to: number) {
    const camerasOf = (site: string) => searched.filter((one) => one.site === site).map(({ camera }) => camera);
    const places = sites.map((site) => ({ site, cameras: listed ? camerasOf(site) : query.cameras, from, to }));
    return places.find((footage) => (!listed || footage.cameras.length) && sight.limitOn(footage));
  }
  const unseen = $derived(unseenWithin(query.fromUs, query.toUs));

  // A device may post any kind, and a detection may have been switched off since. So what the cameras have ever had counts too.
  const isEmpty = $derived(page.value?.events.length === 0);
  const ofKind = new Resource(() => {
    const [{ sites, cameras, kind }, toUs] = [query, clock.nowUs()];
    return isEmpty && kind ? listEvents({ sites, cameras, kind, fromUs: toUs - 365 * DAY, toUs, limit: 1 }) : undefined;
  });
  const lacksKind = $derived(
    ofKind.value?.events.length === 0 &&
      !ofKind.value.elsewhere.length &&
      !unseenWithin(clock.tickUs - 365 * DAY, clock.tickUs),
  );

  const headline = $derived.by(() => {
    if (!page.value) return t.search.headline;
    const { events, next, elsewhere } = page.value;
    const thing = query.area ? t.search.visit : t.search.event;
    if (elsewhere.length) return t.search.foundSoFar(events.length, thing);
    if (unseen && !next && !query.cursor) return t.sight.found(events.length, thing);
    if (lacksKind)
      return (isUndetectable(query.kind, searched) ? t.search.undetectable : t.search.unreported)(titleOf(query));
    if (query.cursor) return t.search.older(events.length, thing);
    return events.length || next ? t.search.found(events.length, !!next, thing) : t.search.none;
  });

  function change(changes: Query) {
    router.setQuery({ ...changes, cursor: null });
  }

  function placeOf({ site, camera }: TypedEvent): string {
    const name = known.find((one) => one.site === site && one.camera === camera)?.name || camera;
    return sites.length > 1 ? `${fleet.name(site)}, ${name}` : name;
  }
</script>

<main id="main" class="search">
  <div aria-live="polite">
    <Head title={headline}>
      <p>
        {#if query.fromUs < query.toUs}{formatRange(query.fromUs, query.toUs, zone)}. {t.search.newestFirst}
        {:else}{t.search.badRange}{/if}
      </p>
    </Head>
  </div>
  <div class="sides">
    <section class="fields" aria-label={t.search.filters}>
      {#if fleet.options.length > 1}
        <Several
          label={t.search.sites}
          all={t.search.allSites}
          options={fleet.options}
          chosen={query.sites}
          onchange={(site) => change({ site, camera: null, area: null })}
        />
      {/if}
      <Several
        label={t.search.cameras}
        all={t.search.allCameras}
        options={known.map(({ camera, name }) => [camera, (sites.length === 1 && name) || camera] as const)}
        chosen={query.cameras}
        hint={sites.length > SITES_MAX ? t.search.chooseSites(SITES_MAX) : undefined}
        onchange={(camera) => change({ camera, area: null })}
      />
      {#if !page.error}<Refusal error={list.error} />{/if}
      <AreaField
        camera={only}
        atUs={isOfOnly(pictured) ? pictured?.match_us : undefined}
        area={query.area}
        onchange={(area) => change({ area })}
      />
      <Filters {query} {zone} onchange={change} />
      {#if router.query.size}<div><a class="btn" href="/search">{t.search.reset}</a></div>{/if}
    </section>

    <section class="stack" aria-label={t.search.results}>
      {#if query.fromUs < query.toUs}
        {#if unseen}<OutOfSight footage={unseen} />{/if}
        <Loaded of={page}>
          {#snippet children({ events, next, elsewhere })}
            {#if elsewhere.length}
              <div class="preview" role="status">
                <span class="state unknown">{t.search.notSearched}</span>
                {#each elsewhere.slice(0, UNSEEN_MAX) as place, index (index)}<p>{sentence(place)}</p>{/each}
                {#if elsewhere.length > UNSEEN_MAX}<p>{t.common.notListed(elsewhere.length - UNSEEN_MAX)}</p>{/if}
              </div>
            {/if}
            {#if events.length}
              <ul class="results">
                {#each events as event (keyOf(event))}<Result {event} place={placeOf(event)} area={query.area} />{/each}
              </ul>
            {:else if !unseen && !elsewhere.length && !next && !query.cursor}<NoEvents
                cameras={searched}
                lacksKind={lacksKind && query.kind !== 'motion'}
              />{/if}
            <Pager {next} />
          {/snippet}
        </Loaded>
      {/if}
    </section>
  </div>
</main>
