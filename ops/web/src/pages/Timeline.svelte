<script lang="ts">
  import { untrack } from 'svelte';
  import Loaded from '../components/Loaded.svelte';
  import { listCameras } from '../lib/api';
  import { clock } from '../lib/clock.svelte';
  import { fleet } from '../lib/fleet.svelte';
  import { href } from '../lib/links';
  import { Resource } from '../lib/resource.svelte';
  import { router } from '../lib/router.svelte';
  import { SECOND } from '../lib/time';
  import { watching } from '../lib/watching.svelte';
  import Pager from '../player/Pager.svelte';
  import { t } from '../texts';
  import { Coverage } from '../timeline/coverage.svelte';
  import { TimeRange } from '../timeline/range';
  import Review from '../timeline/Review.svelte';
  import { Timeline } from '../timeline/timeline.svelte';
  import Toolbar from '../timeline/Toolbar.svelte';

  const CAMERAS_MAX = 9;
  /** Browsers limit how often the address may change. */
  const ADDRESS_DELAY_MS = 400;

  // The order of the sites changes with their states; the page must not change with it.
  const site = $derived(router.query.get('site') ?? untrack(() => fleet.sites?.[0]?.site));
  const zone = $derived(fleet.zone(site));
  const list = new Resource(() => (site ? listCameras(site) : Promise.resolve([])));
  const cameras = $derived(list.value ?? []);
  let camera = $derived(router.query.get('camera'));
  const index = $derived(
    Math.max(
      0,
      cameras.findIndex((one) => one.camera === camera),
    ),
  );
  const first = $derived(index - (index % CAMERAS_MAX));
  const coverage = $derived(new Coverage(site ?? '', cameras.slice(first, first + CAMERAS_MAX)));
  const timeline = $derived.by(() => {
    const numbers = ['at', 'span', 'from', 'to'].map((name) => Number(router.query.get(name)));
    const [at, span, from, to] = numbers.map((n) => (Number.isSafeInteger(n) && n > 0 ? n : undefined));
    return untrack(() => {
      const opened = new Timeline(() => clock.nowUs(), at ?? from ?? clock.nowUs() - 20 * SECOND, span);
      if (from && to) opened.selection = new TimeRange(from, to);
      opened.playing = router.query.has('play');
      const area = router.query.get('area');
      if (area && camera) opened.focus = { camera, area };
      return opened;
    });
  });

  watching.bePageOf(() => site);
  $effect(() => watching.note(site ?? '', camera, timeline.at));

  // The address can be passed on at any time. It bypasses the router, which would open the page anew.
  $effect(() => {
    const { at, view, selection } = timeline;
    const address = href('/timeline', {
      site,
      camera,
      at,
      span: view.length,
      from: selection?.from,
      to: selection?.to,
      area: timeline.focus?.camera === camera ? timeline.focus.area : null,
    });
    const timer = setTimeout(
      () => location.pathname === '/timeline' && history.replaceState(null, '', address),
      ADDRESS_DELAY_MS,
    );
    return () => clearTimeout(timer);
  });
</script>

<main id="main" class="review">
  <h1 class="only-read">{t.timeline.title}</h1>
  {#if site}
    <Toolbar {site} {timeline} {zone}>
      <Pager {first} size={CAMERAS_MAX} total={cameras.length} onchange={(first) => (camera = cameras[first].camera)} />
    </Toolbar>
  {/if}
  <Loaded of={list}>
    {#if cameras.length}
      {#key coverage}<Review
          {timeline}
          {coverage}
          {zone}
          large={cameras[index]}
          onpick={(one) => (camera = one.camera)}
        />{/key}
    {:else}
      <p class="soft">{t.live.noCameras(site && fleet.name(site))}</p>
    {/if}
  </Loaded>
</main>
