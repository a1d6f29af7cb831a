<!-- @component Lines of a log, the newest first. -->
<script lang="ts">
  import Field from '../../components/Field.svelte';
  import { t } from '../../texts';

  let { lines }: { lines: string[] } = $props();

  let typed = $state('');
  let isOnlyTrouble = $state(false);
  const isTrouble = (line: string) => /^\S+\s+(WARN|ERROR) /.test(line);
  const shown = $derived(
    lines
      .filter((line) => line.toLowerCase().includes(typed.trim().toLowerCase()) && (!isOnlyTrouble || isTrouble(line)))
      .reverse(),
  );
</script>

<div class="row narrowing">
  <Field label={t.support.narrow} type="search" bind:value={typed} />
  <label class="tick"><input type="checkbox" bind:checked={isOnlyTrouble} />{t.support.onlyTrouble}</label>
</div>
<!-- svelte-ignore a11y_no_noninteractive_tabindex -->
<div class="lines mono" role="region" aria-label={t.support.log} tabindex="0">
  {#each shown as line, index (index)}<p class={{ soft: !isTrouble(line) }}>{line}</p>{:else}<p class="soft">
      {t.support.noLines}
    </p>{/each}
</div>
