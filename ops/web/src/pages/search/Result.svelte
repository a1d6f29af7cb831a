<script lang="ts">
  import Still from '../../components/Still.svelte';
  import { MOTION, playLink, titleOf, wordsOf, type TypedEvent } from '../../events/events';
  import Outline from '../../events/Outline.svelte';
  import { fleet } from '../../lib/fleet.svelte';
  import { formatClock, formatDay, formatLength, SECOND } from '../../lib/time';
  import { t } from '../../texts';
  import NoPicture from './NoPicture.svelte';

  /** With an `area`, the event is a visit to it. */
  let { event, place, area }: { event: TypedEvent; place: string; area: string } = $props();

  const { site, camera, match_us, start_us, end_us } = $derived(event);
  const zone = $derived(fleet.zone(site));
  // At the very beginning, whatever moves is hardly in the picture.
  const atUs = $derived(
    area ? match_us : match_us + Math.round(Math.max(0, Math.min(SECOND, (end_us - match_us) / 2))),
  );
  const fromUs = $derived(area ? start_us : match_us);
  const words = $derived(wordsOf(event));
  const length = $derived(event.ongoing ? t.events.ongoing : end_us > start_us && formatLength(end_us - start_us));
</script>

<li class="goes">
  <a class="name" href={playLink(event, fromUs, area)}>
    <Still {site} {camera} {atUs}>
      {#snippet absent()}<NoPicture {site} {camera} {atUs} />{/snippet}
      {#if event.area}<span class="whole-picture"><Outline area={event.area} /></span>{/if}
    </Still>
    <span class="what">
      {#if event.kind !== MOTION}<i class="dot"></i>{/if}<b>{titleOf(event)}</b>
      {place}
    </span>
    <small class="soft">
      <time>{formatDay(fromUs, zone)}, {formatClock(fromUs, zone)}</time>{length ? ` · ${length}` : ''}
    </small>
    {#if words}<small class="words" title={words}>{words}</small>{/if}
  </a>
</li>
