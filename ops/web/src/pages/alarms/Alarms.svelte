<!-- @component A guard's work: the open alarms, the picture of one, and who has acknowledged the others. -->
<script lang="ts">
  import Head from '../../components/Head.svelte';
  import { alarms, keyOfAlarm, type Alarm } from '../../events/alarms.svelte';
  import { titleOf } from '../../events/events';
  import SoundSwitch from '../../events/SoundSwitch.svelte';
  import { cameraNames } from '../../lib/camera-names.svelte';
  import { clock } from '../../lib/clock.svelte';
  import { fleet } from '../../lib/fleet.svelte';
  import { formatRecent } from '../../lib/time';
  import { t } from '../../texts';
  import AlarmView from './AlarmView.svelte';
  import { ChosenAlarm } from './chosen.svelte';

  const chosen = new ChosenAlarm(() => alarms.open);
  const unseen = $derived(alarms.unseen(''));
  const open = $derived(alarms.open.length + alarms.unlisted);
  const headline = $derived(alarms.all ? t.alarms.headline(open, !!unseen) : t.alarms.title);
  const when = ({ site }: Alarm, us: number) => formatRecent(us, clock.tickUs, fleet.zone(site));
</script>

<main id="main">
  <div aria-live="assertive">
    <Head title={headline}>
      {#if unseen}<p>{t.alarms.unseen(unseen)}</p>{/if}
      <p class="soft">{t.alarms.kinds(alarms.kinds.map((kind) => titleOf({ kind })))}</p>
      {#snippet buttons()}<SoundSwitch />{/snippet}
    </Head>
  </div>
  <div class="alarm-desk">
    {#if chosen.alarm}{#key keyOfAlarm(chosen.alarm)}<AlarmView alarm={chosen.alarm} />{/key}{/if}
    {#if alarms.all?.length}
      <table class="list" aria-label={t.alarms.title}>
        <thead><tr><th>{t.events.alarm}</th><th>{t.common.state}</th></tr></thead>
        <tbody>
          {#each alarms.all as alarm (keyOfAlarm(alarm))}
            {const { site, camera, start_us, text, acknowledged } = $derived(alarm)}
            <tr aria-current={alarm === chosen.alarm ? 'true' : undefined}>
              <td class="typed">
                <button class="btn quiet" onclick={() => chosen.choose(alarm)}>
                  <b>{titleOf(alarm)}</b> · {fleet.name(site)}, {cameraNames.of(site, camera)}
                </button>
                <small>{when(alarm, start_us)}{text ? ` · ${text}` : ''}</small>
              </td>
              <td class="typed">
                {#if acknowledged}
                  {t.alarms.acknowledged(acknowledged.by, when(alarm, acknowledged.at_us))}
                  <small>{acknowledged.note}</small>
                {:else}<span class="state loses">{t.alarms.open}</span>{/if}
              </td>
            </tr>
          {/each}
        </tbody>
      </table>
    {/if}
  </div>
</main>
