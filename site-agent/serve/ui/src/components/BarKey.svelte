<script lang="ts">
  import { BAR_CLASSES } from '../lib/bar';
  import { t } from '../texts';

  /** The spans that the key explains. A node that is down is listed only while it hides some. */
  let { spans }: { spans: { state: string }[] } = $props();
  const usual = ['standby', 'arriving', 'unknown', 'missing'] as const;
  const states = $derived(spans.some((span) => span.state === 'elsewhere') ? [...usual, 'elsewhere' as const] : usual);
</script>

<ul class="key">
  <li><i></i>{t.bar.recorded}</li>
  {#each states as state}<li>
      <i class={BAR_CLASSES[state]}></i>{state === 'arriving' ? t.bar.onlyAtSite : t.bar[state]}
    </li>{/each}
</ul>
