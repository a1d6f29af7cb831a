<!-- @component Whether a camera's memory card could fill a gap, and how far back. -->
<script lang="ts">
  import { sentence, type Schemas } from '../lib/api';
  import { clock } from '../lib/clock.svelte';
  import { formatLength, SECOND } from '../lib/time';
  import { t } from '../texts';

  let { camera }: { camera: Schemas['Camera'] } = $props();

  const OFFSET_SHOWN_MIN = 5 * SECOND;
  const texts = t.sources.card;
  const card = $derived(camera.streams.find((stream) => stream.card)?.card);
</script>

{#if card?.state === 'working'}
  {const offset = $derived(Math.abs(card.clock_offset_us))}
  <p>
    <small>
      {texts.working(card.oldest_us ? formatLength(Math.max(SECOND, clock.tickUs - card.oldest_us)) : undefined)}.
      {#if offset >= OFFSET_SHOWN_MIN}{texts.clock(formatLength(offset), card.clock_offset_us > 0)}{/if}
    </small>
  </p>
{:else if card?.state === 'failing'}
  <p class="bad">{texts.failing}</p>
  <p><small>{sentence(card.detail)}</small></p>
{:else if card && card.state !== 'unknown'}
  <p><small title={card.detail}>{texts[card.state]}</small></p>
{/if}
