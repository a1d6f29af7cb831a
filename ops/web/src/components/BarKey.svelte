<script lang="ts">
  import { BAR_CLASSES } from '../lib/bar';
  import { t } from '../texts';

  /** The spans that the key explains. Rare states are listed only while some span has them. */
  let { spans }: { spans: { state: string }[] } = $props();
  const usual = ['standby', 'arriving', 'unknown', 'missing'] as const;
  const rare = ['partner', 'card', 'stand_in', 'elsewhere', 'locked'] as const;
  const states = $derived([...usual, ...rare.filter((state) => spans.some((span) => span.state === state))]);
</script>

<ul class="key">
  <li><i></i>{t.bar.recorded}</li>
  {#each states as state}<li>
      <i class={BAR_CLASSES[state]}></i>{state === 'arriving' ? t.bar.onlyAtSite : t.bar[state]}
    </li>{/each}
</ul>
