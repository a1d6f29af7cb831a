<!-- @component Pages through more cameras than fit on the screen. -->
<script lang="ts">
  import Icon from '../components/Icon.svelte';
  import { t } from '../texts';

  let {
    first,
    size,
    total,
    onchange,
  }: { first: number; size: number; total: number; onchange: (first: number) => void } = $props();

  const pages = $derived(Math.ceil(total / size));
  const turn = (by: number) => onchange(((first / size + by + pages) % pages) * size);
</script>

{#if pages > 1}
  <span class="row">
    <button class="btn only" aria-label={t.live.previous} onclick={() => turn(-1)}><Icon name="back" /></button>
    <span class="soft small">{t.live.page(first + 1, Math.min(first + size, total), total)}</span>
    <button class="btn only" aria-label={t.live.next} onclick={() => turn(1)}><Icon name="on" /></button>
  </span>
{/if}
