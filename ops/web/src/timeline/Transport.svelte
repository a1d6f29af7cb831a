<script lang="ts">
  import Icon from '../components/Icon.svelte';
  import Time from '../components/Time.svelte';
  import { DAY, formatLength, HOUR, MINUTE } from '../lib/time';
  import { t } from '../texts';
  import { describe, type Moment } from './coverage.svelte';
  import { VIEW_MAX, type Timeline } from './timeline.svelte';

  interface Props {
    timeline: Timeline;
    moment: Moment;
    zone: string;
    sound: boolean;
    /** Each button does what a key does. */
    onkey: (key: string) => void;
  }
  let { timeline, moment, zone, sound = $bindable(), onkey }: Props = $props();

  const SHAPES: Partial<Record<Moment['state'], string>> = {
    recorded: '',
    standby: 'standby',
    partner: 'standby',
    card: 'card',
    missing: 'loses',
    elsewhere: 'unknown',
    unknown: 'unknown',
  };
</script>

{#snippet button(key: string, icon: string, label: string, kind = '')}
  <button class="btn only {kind}" aria-label={label} title={label} onclick={() => onkey(key)}>
    <Icon name={icon} />
  </button>
{/snippet}

<div class="transport" role="group" aria-label={t.timeline.playback}>
  {@render button('p', 'gap-back', t.timeline.previousGap)}
  {@render button('ArrowLeft', 'back', t.timeline.back, 'hide')}
  {@render button(
    ' ',
    timeline.playing ? 'pause' : 'play',
    timeline.playing ? t.timeline.pause : t.timeline.play,
    'primary',
  )}
  {@render button('ArrowRight', 'on', t.timeline.forward, 'hide')}
  {@render button('n', 'gap-on', t.timeline.nextGap)}
  <select aria-label={t.timeline.speed} bind:value={timeline.speed}>
    {#each [0.5, 1, 2, 4, 8] as speed}<option value={speed}>{t.number(speed)}×</option>{/each}
  </select>
  {@render button('a', 'event-back', t.events.previous)}
  {@render button('d', 'event-on', t.events.next)}
  <button class="btn" aria-pressed={timeline.skipsQuiet} onclick={() => onkey('s')}>{t.events.skip}</button>
  <button class="btn" aria-pressed={sound} onclick={() => (sound = !sound)}>{t.timeline.sound}</button>
  <output class="now" aria-live="off"><Time us={timeline.at} {zone} /></output>
  <span id="what" class="state {SHAPES[moment.state] ?? 'offline'}" title={describe(moment)}>
    <span>{describe(moment)}</span>
  </span>
  <div class="set far" role="group" aria-label={t.timeline.select}>
    <button class="btn" onclick={() => onkey('i')}>{t.timeline.fromHere}</button>
    <button class="btn" onclick={() => onkey('o')}>{t.timeline.toHere}</button>
  </div>
  <div class="set" role="group" aria-label={t.timeline.show}>
    {#each [10 * MINUTE, HOUR, DAY, VIEW_MAX] as length}
      <button class="btn" aria-pressed={length === timeline.view.length} onclick={() => timeline.show(length)}>
        {formatLength(length)}
      </button>
    {/each}
  </div>
  {@render button('-', 'minus', t.timeline.zoomOut, 'hide')}
  {@render button('+', 'plus', t.timeline.zoomIn, 'hide')}
</div>
