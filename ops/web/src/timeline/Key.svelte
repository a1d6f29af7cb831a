<!-- @component What the bars and the marks on them mean. -->
<script lang="ts">
  import { BAR_CLASSES } from '../lib/bar';
  import { t } from '../texts';
  import type { Coverage } from './coverage.svelte';

  let { coverage }: { coverage: Coverage } = $props();

  const drawn = $derived([...(coverage.bars.loaded?.value.values() ?? [])].flat().map((span) => span.state));
</script>

<ul class="key" aria-label={t.timeline.legend}>
  <li><i></i>{t.bar.recorded}</li>
  {#each new Set(['standby', 'missing', ...drawn] as const) as state (state)}<li>
      <i class={BAR_CLASSES[state]}></i>{t.bar[state]}
    </li>{/each}
  <li><i class="motion"></i>{t.events.kinds.motion}</li>
  <li><i class="alarm"></i>{t.events.otherEvent}</li>
</ul>
