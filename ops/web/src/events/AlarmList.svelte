<!-- @component The open alarms above a wall: of one site, or of all if `site` is empty. -->
<script lang="ts">
  import IconButton from '../components/IconButton.svelte';
  import Refusal from '../components/Refusal.svelte';
  import Time from '../components/Time.svelte';
  import { cameraNames } from '../lib/camera-names.svelte';
  import { fleet } from '../lib/fleet.svelte';
  import { Task } from '../lib/resource.svelte';
  import { t } from '../texts';
  import { alarms, keyOfAlarm, type Alarm } from './alarms.svelte';
  import { titleOf } from './events';

  let { site, zone, onopen }: { site: string; zone: string; onopen: (alarm: Alarm) => void } = $props();

  const SHOWN_MAX = 3;
  const open = $derived(alarms.open.filter((alarm) => !site || alarm.site === site));
  const unseen = $derived(alarms.unseen(site));
  const acknowledging = new Task();

  function placeOf(alarm: Alarm): string {
    const name = cameraNames.of(alarm.site, alarm.camera);
    return site ? name : `${fleet.name(alarm.site)}, ${name}`;
  }
</script>

<!-- It is there while it is empty, or screen readers would not announce the first alarm. -->
<div class={['alarms', { some: open.length }]} role="log" aria-label={t.alarms.title}>
  {#each open.slice(0, SHOWN_MAX) as alarm (keyOfAlarm(alarm))}
    {const { id } = $derived(alarm)}
    <div class="set">
      <button class="btn" title={alarm.text} onclick={() => onopen(alarm)}>
        <i class="dot"></i>
        <span><b>{titleOf(alarm)}</b> · {placeOf(alarm)} <span class="soft">{alarm.text}</span></span>
        <Time us={alarm.start_us} {zone} />
      </button>
      {#if id !== undefined}
        <IconButton
          icon="check"
          label={t.alarms.acknowledgeOf(titleOf(alarm), placeOf(alarm))}
          onclick={() => acknowledging.run(() => alarms.acknowledge(id))}
        />
      {/if}
    </div>
  {/each}
  {#if open.length}<a class="btn quiet" href="/alarms">
      {t.alarms.all(open.length + (site ? 0 : alarms.unlisted))}
    </a>{/if}
</div>
<Refusal error={acknowledging.error} />
{#if unseen}<p class="alarms-unseen small soft">{t.alarms.unseen(unseen)}</p>{/if}
