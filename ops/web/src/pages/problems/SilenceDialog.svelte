<!-- @component Acknowledges the problems of one row, or silences them until a time. -->
<script lang="ts">
  import Choice from '../../components/Choice.svelte';
  import Dialog from '../../components/Dialog.svelte';
  import Field from '../../components/Field.svelte';
  import Form from '../../components/Form.svelte';
  import { api, ok } from '../../lib/api';
  import { clock } from '../../lib/clock.svelte';
  import { fleet } from '../../lib/fleet.svelte';
  import { titleOf, type Problem } from '../../lib/problems.svelte';
  import { DAY, HOUR, formatLength } from '../../lib/time';
  import { t } from '../../texts';
  import { readFutureTime } from './silences';

  let { group, onchange, onclose }: { group: Problem[]; onchange: () => unknown; onclose: () => void } = $props();

  type Length = 'over' | 'time' | number;
  const LENGTHS: [Length, string][] = [
    ['over', t.silences.untilOver],
    ...[HOUR, 4 * HOUR, DAY, 7 * DAY].map((us): [Length, string] => [us, t.silences.forLength(formatLength(us))]),
    ['time', t.silences.untilTime],
  ];
  let length = $state<Length>('over');
  let time = $state('');
  let note = $state('');
  const zone = $derived(fleet.zone(group[0].site));
  const timeUs = $derived(readFutureTime(time, zone, clock.tickUs));
  /** A second attempt leaves out what the first has silenced. */
  const done: string[] = [];

  async function submit() {
    const until_us = length === 'over' ? null : length === 'time' ? timeUs : Math.round(clock.nowUs() + length);
    try {
      let isCauseSilenced = false;
      for (const { id, reported_kind } of group.filter(({ id }) => !done.includes(id))) {
        if (isCauseSilenced && !reported_kind) continue;
        const silence = await ok(api.POST('/silences', { body: { problem: id, until_us, note: note.trim() } }));
        done.push(id);
        // The hub has silenced their common cause, such as a dead recorder.
        if (!silence.camera) isCauseSilenced = true;
      }
    } finally {
      await onchange();
    }
    onclose();
  }
</script>

<Dialog title={titleOf(group)} {onclose}>
  <Form
    label={length === 'over' ? t.silences.acknowledge : t.silences.silence}
    disabled={length === 'time' && !timeUs}
    {submit}
    oncancel={onclose}
  >
    <p class="small soft">{t.silences.effect}</p>
    <Choice label={t.silences.length} options={LENGTHS} bind:value={length} />
    {#if length === 'time'}
      <Field
        label={t.silences.time(zone)}
        type="datetime-local"
        required
        problem={time && !timeUs ? t.silences.notAhead : undefined}
        bind:value={time}
      />
    {/if}
    <Field label={t.silences.note} hint={t.silences.noteHint} bind:value={note} />
  </Form>
</Dialog>
