<script lang="ts">
  import IconButton from '../components/IconButton.svelte';
  import Time from '../components/Time.svelte';
  import { SPEEDS } from '../player/common/steer';
  import { t } from '../texts';
  import { describe, type Moment } from './coverage.svelte';
  import type { Timeline } from './timeline.svelte';

  interface Props {
    timeline: Timeline;
    moment: Moment;
    zone: string;
    /** How many are collected. Nothing for whoever may not export. */
    clips?: number;
    /** Each button does what a key does. */
    onkey: (key: string) => void;
  }
  let { timeline, moment, zone, clips, onkey }: Props = $props();

  const SHAPES: Partial<Record<Moment['state'], string>> = {
    recorded: '',
    standby: 'standby',
    partner: 'standby',
    card: 'card',
    missing: 'loses',
    elsewhere: 'unknown',
    locked: 'unknown',
    unknown: 'unknown',
  };
</script>

<div class="transport" role="group" aria-label={t.timeline.playback}>
  <IconButton
    icon="backwards"
    label={t.player.backwards}
    pressed={timeline.playing && timeline.direction < 0}
    onclick={() => onkey('b')}
  />
  <IconButton icon="back" label={t.timeline.back} kind="hide" onclick={() => onkey('ArrowLeft')} />
  <IconButton icon="frame-back" label={t.player.frameBack} onclick={() => onkey(',')} />
  <IconButton
    icon={timeline.playing ? 'pause' : 'play'}
    label={timeline.playing ? t.timeline.pause : t.timeline.play}
    kind="primary"
    onclick={() => onkey(' ')}
  />
  <IconButton icon="frame-on" label={t.player.frameOn} onclick={() => onkey('.')} />
  <IconButton icon="on" label={t.timeline.forward} kind="hide" onclick={() => onkey('ArrowRight')} />
  <select aria-label={t.timeline.speed} bind:value={timeline.speed}>
    {#each SPEEDS as speed}<option value={speed}>{t.number(speed)}×</option>{/each}
  </select>
  <output class="now" aria-live="off"><Time us={timeline.at} {zone} /></output>
  <span id="what" class="state {SHAPES[moment.state] ?? 'offline'}" title={describe(moment)}>
    <span>{describe(moment)}</span>
  </span>
  {#if clips !== undefined}
    <button class="btn far" title={t.clips.addHint} onclick={() => onkey('c')}>
      {t.clips.add}{#if clips}<b>{clips}</b>{/if}
    </button>
  {/if}
</div>
