<!-- @component Says which of the footage in view has wrong times, or may have. -->
<script lang="ts">
  import { clock } from '../lib/clock.svelte';
  import { formatInstant, formatRange } from '../lib/time';
  import { t } from '../texts';
  import { clockNotes, type ClockNote } from './clock-notes';
  import { nameOf, type Coverage } from './coverage.svelte';
  import { VIEW_MAX, type Timeline } from './timeline.svelte';

  let { coverage, timeline, zone }: { coverage: Coverage; timeline: Timeline; zone: string } = $props();

  const NOTES_MAX = 10;
  const texts = t.timeline.clock;
  const notes = $derived(clockNotes(coverage.clock, timeline.view));

  /** Where it plays: at its true time only if no other footage is stored there, not even its own. */
  function placeOf({ cameras, stored, actual }: ClockNote) {
    const plays = (camera: string) => actual && coverage.at(camera, actual.timeAt(0.1)).isMisdated;
    return actual && cameras.some(plays) ? actual : stored;
  }

  function wordsOf({ state, cameras, stored, actual, before }: ClockNote): string {
    const names = coverage.cameras.filter(({ camera }) => cameras.includes(camera)).map(nameOf);
    const subject = texts.footage(names.join(', '), formatRange(stored.from, stored.to, zone));
    if (actual) return texts.measured(subject, formatRange(actual.from, actual.to, zone));
    if (state === 'unchecked') return texts.unchecked(subject);
    return texts.unknown(subject, before === undefined ? '' : formatInstant(before, zone));
  }
</script>

{#each notes.slice(0, NOTES_MAX) as note, index (index)}
  {const place = $derived(placeOf(note))}
  <p class="soft small">
    <b>{texts.titles[note.state]}</b>
    {wordsOf(note)}
    {#if !place.includes(timeline.at) && VIEW_MAX <= place.from && place.from < clock.nowUs()}
      <button class="btn" onclick={() => timeline.seek(place.from)}>{texts.show}</button>
    {/if}
  </p>
{/each}
{#if notes.length > NOTES_MAX}<p class="weak small">{texts.more(notes.length - NOTES_MAX)}</p>{/if}
