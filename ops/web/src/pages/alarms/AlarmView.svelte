<!-- @component One alarm with its picture, which plays from just before it, and its acknowledgement. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import Field from '../../components/Field.svelte';
  import Form from '../../components/Form.svelte';
  import Time from '../../components/Time.svelte';
  import { alarms, type Alarm } from '../../events/alarms.svelte';
  import { playLink, titleOf } from '../../events/events';
  import { cameraNames } from '../../lib/camera-names.svelte';
  import { clock } from '../../lib/clock.svelte';
  import { fleet } from '../../lib/fleet.svelte';
  import { href } from '../../lib/links';
  import { momentOf, sight } from '../../lib/sight.svelte';
  import { formatRecent, SECOND } from '../../lib/time';
  import { t } from '../../texts';
  import AlarmPicture from './AlarmPicture.svelte';

  let { alarm, onclose }: { alarm: Alarm; onclose?: () => void } = $props();

  const BEFORE = 5 * SECOND;
  const { id, site, camera, start_us, last_us, count, kinds, acknowledged } = $derived(alarm);
  const zone = $derived(fleet.zone(site));
  const from = untrack(() => start_us - BEFORE);
  const maySeeRecording = $derived(!sight.limitOn(momentOf(alarm, from)));
  const when = (us: number) => formatRecent(us, clock.tickUs, zone);
  let note = $state('');
</script>

<section class="alarm-view stack" aria-label={t.alarms.chosen}>
  <div class="row">
    <h2>{titleOf(alarm)} · {fleet.name(site)}, {cameraNames.of(site, camera)}</h2>
    <Time us={start_us} {zone} />
    {#if onclose}<button class="btn quiet far" onclick={onclose}>{t.common.close}</button>{/if}
  </div>
  {#if alarm.text}<p class="typed">{alarm.text}</p>{/if}
  <AlarmPicture {site} {camera} from={maySeeRecording ? from : undefined} />
  {#if count > 1}
    <p class="small soft">
      {t.alarms.repeats(
        count,
        when(last_us),
        kinds.map((kind) => titleOf({ kind })),
      )}
    </p>
  {/if}
  {#if acknowledged}
    <p class="typed" role="status">
      {t.alarms.acknowledged(acknowledged.by, when(acknowledged.at_us))}
      {acknowledged.note}
    </p>
  {:else if id !== undefined}
    <Form label={t.alarms.acknowledge} submit={() => alarms.acknowledge(id, note)}>
      <Field label={t.alarms.note} maxlength={200} bind:value={note} />
    </Form>
  {/if}
  <div class="row small">
    <a href={href('/live', { site, camera })}>{t.live.title}</a>
    {#if maySeeRecording}<a href={playLink(alarm, start_us)}>{t.timeline.title}</a>{/if}
  </div>
</section>
