<!-- @component A day and a time in the past. Afterwards it shows how they were read, or why they weren't. -->
<script lang="ts">
  import { clock } from '../lib/clock.svelte';
  import { offsetIfNeeded, toInput } from '../lib/time';
  import { readInstant } from '../lib/typed';
  import { t } from '../texts';

  interface Props {
    label: string;
    us: number;
    zone: string;
    /** For the end of a range: its start. */
    startUs?: number;
    /** `undefined` while what was typed can't be read. */
    onchange: (us?: number) => void;
  }
  let { label, us, zone, startUs, onchange }: Props = $props();

  const id = $props.id();
  const shown = $derived(toInput(us, zone).split('T'));
  let day = $derived(shown[0]);
  let time = $derived(shown[1]);
  let problem = $state<string>();

  function read() {
    const reading = readInstant(time, { zone, nowUs: clock.nowUs(), day, isDayChosen: day !== shown[0], startUs });
    problem = reading.problem;
    if (reading.value) [day, time] = toInput(reading.value, zone).split('T');
    onchange(reading.value);
  }
</script>

<fieldset class="field" onchange={read}>
  <legend>{label}{offsetIfNeeded(us, zone)}</legend>
  <div class="instant">
    <input type="date" aria-label={t.timeline.date} bind:value={day} />
    <input
      type="text"
      autocomplete="off"
      aria-label={t.timeline.time}
      aria-invalid={!!problem}
      aria-describedby={id}
      bind:value={time}
    />
  </div>
  <small {id} class="bad" aria-live="polite">{problem}</small>
</fieldset>
