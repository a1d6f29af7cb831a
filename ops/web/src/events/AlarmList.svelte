<script lang="ts">
  import Time from '../components/Time.svelte';
  import type { Schemas } from '../lib/api';
  import { fleet } from '../lib/fleet.svelte';
  import { href } from '../lib/links';
  import { t } from '../texts';
  import type { Alarms } from './alarms.svelte';
  import { keyOf, MOTION, playLink, titleOf, type TypedEvent } from './events';

  interface Props {
    alarms: Alarms;
    cameras: Schemas['Camera'][];
    site: string;
    zone: string;
  }
  let { alarms, cameras, site, zone }: Props = $props();

  const SHOWN_MAX = 4;

  function placeOf(alarm: TypedEvent): string {
    const name = cameras.find((one) => one.site === alarm.site && one.camera === alarm.camera)?.name || alarm.camera;
    return site ? name : `${fleet.name(alarm.site)}, ${name}`;
  }
</script>

<!-- It is there while it is empty, or screen readers would not announce the first alarm. -->
<div class={['alarms', { some: alarms.all.length }]} role="log" aria-label={t.events.alarms}>
  {#each alarms.all.slice(0, SHOWN_MAX) as alarm (keyOf(alarm))}
    <a class="btn" href={playLink(alarm, alarm.start_us)} title={alarm.text}>
      <i class="dot"></i>
      <span><b>{titleOf(alarm)}</b> · {placeOf(alarm)} <span class="soft">{alarm.text}</span></span>
      <Time us={alarm.start_us} {zone} />
    </a>
  {/each}
  {#if alarms.all.length}
    <a class="btn quiet" href={href('/search', { site, not_kind: MOTION })}>{t.events.allAlarms}</a>
  {/if}
</div>
{#if alarms.unseen}<p class="alarms-unseen small soft">{t.events.alarmsUnseen(alarms.unseen)}</p>{/if}
