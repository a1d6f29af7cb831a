<!-- @component Jumps, selects and zooms on the bars. Each button does what a key does. -->
<script lang="ts">
  import Icon from '../components/Icon.svelte';
  import IconButton from '../components/IconButton.svelte';
  import { DAY, formatLength, HOUR, MINUTE } from '../lib/time';
  import { t } from '../texts';
  import { VIEW_MAX, type Timeline } from './timeline.svelte';

  let { timeline, onkey }: { timeline: Timeline; onkey: (key: string) => void } = $props();
</script>

<div class="navigation">
  <IconButton icon="gap-back" label={t.timeline.previousGap} onclick={() => onkey('p')} />
  <IconButton icon="gap-on" label={t.timeline.nextGap} onclick={() => onkey('n')} />
  <IconButton icon="event-back" label={t.events.previous} onclick={() => onkey('a')} />
  <IconButton icon="event-on" label={t.events.next} onclick={() => onkey('d')} />
  <button class="btn" aria-pressed={timeline.skipsQuiet} onclick={() => onkey('s')}>{t.events.skip}</button>
  {#if timeline.focus}
    <button class="btn" onclick={() => (timeline.focus = undefined)}>{t.events.onlyArea}<Icon name="no" /></button>
  {/if}
  <div class="set far" role="group" aria-label={t.timeline.select}>
    <button class="btn" onclick={() => onkey('i')}>{t.timeline.fromHere}</button>
    <button class="btn" onclick={() => onkey('o')}>{t.timeline.toHere}</button>
  </div>
  <div class="set" role="group" aria-label={t.timeline.show}>
    {#each [10 * MINUTE, HOUR, DAY, VIEW_MAX] as length (length)}
      <button class="btn" aria-pressed={length === timeline.view.length} onclick={() => timeline.show(length)}>
        {formatLength(length)}
      </button>
    {/each}
  </div>
  <IconButton icon="minus" label={t.timeline.zoomOut} kind="hide" onclick={() => onkey('-')} />
  <IconButton icon="plus" label={t.timeline.zoomIn} kind="hide" onclick={() => onkey('+')} />
</div>
