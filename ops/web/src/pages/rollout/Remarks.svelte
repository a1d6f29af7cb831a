<!-- @component Mistakes or notes of a file, by row. -->
<script lang="ts">
  import Prose from '../../components/Prose.svelte';
  import type { Schemas } from '../../lib/api';
  import { t } from '../../texts';
  import { withNames } from './plan';

  let { remarks, fleet }: { remarks: Schemas['ImportRemark'][]; fleet?: Schemas['FleetDescription'] | null } = $props();

  const ROWS = 10;
  let limit = $state(ROWS);
  const names = $derived(Object.fromEntries(fleet?.sites?.map(({ id, labels }) => [id, labels?.name]) ?? []));

  /** The hub words its remarks for `holdfast fleet import`. */
  function inThisPage(message: string): string {
    const option = (_: string, name: 'label' | 'ignore') => t.rollout.option(t.rollout[name]);
    return withNames(message, names)
      .replace(/give its --encoding.*/, t.rollout.chooseEncoding)
      .replace(/(?:its )?--(label|ignore)\b/g, option);
  }
</script>

<ul class="log">
  {#each remarks.slice(0, limit) as { line, message }, index (index)}
    <li>
      <b>{line ? `${t.rollout.row} ${line}` : t.rollout.wholeFile}</b>
      <span><Prose text={inThisPage(message)} /></span>
    </li>
  {/each}
</ul>
{#if remarks.length > limit}
  <button class="btn quiet" onclick={() => (limit = remarks.length)}>
    {t.common.showMore(remarks.length - limit)}
  </button>
{/if}
