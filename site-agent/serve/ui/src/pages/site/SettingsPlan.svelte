<!-- @component What a change of settings would do, with the footage that it would delete. -->
<script lang="ts">
  import Prose from '../../components/Prose.svelte';
  import type { Schemas } from '../../lib/api';
  import { formatBytes } from '../../lib/format';
  import { formatRange } from '../../lib/time';
  import { t } from '../../texts';

  let { plan, zone }: { plan: Schemas['FleetPlan']; zone: string } = $props();

  const names: Record<string, string | undefined> = t.settings.names;

  /** `own.` marks a setting that keeps its value, but moves between a profile and the site. */
  function nameOf(key: string): string {
    return key.startsWith('own.') ? t.settings.asOwn(nameOf(key.slice('own.'.length))) : (names[key] ?? key);
  }
</script>

{#snippet doomed(title: string, footage: Schemas['DoomedFootage'][])}
  {#if footage.length}
    <div class="refusal">
      <b>{title}</b>
      <ul>
        {#each footage as { camera, from_us, to_us, bytes }, index (index)}
          <li>{camera}: {formatRange(from_us, to_us, zone)}, {t.settings.about(formatBytes(bytes))}</li>
        {/each}
      </ul>
    </div>
  {/if}
{/snippet}

<div class="preview">
  <p class="weak">{t.common.preview}</p>
  {#each plan.changes as { camera, key, before, after }, index (index)}
    <p>
      <b>{[camera, nameOf(key ?? '')].filter(Boolean).join(', ') || t.common.site}:</b>
      {before ?? t.settings.unset} → {after ?? t.settings.unset}
    </p>
  {:else}
    <p>{t.settings.noChange}</p>
  {/each}
  {#each plan.notes as note, index (index)}<p class="soft"><Prose text={note} /></p>{/each}
</div>
{@render doomed(t.settings.deletedAtHub, plan.deleted_at_hub)}
{@render doomed(t.settings.deletedAtSite, plan.deleted_at_sites)}
{#if plan.unknown.length}
  <div class="refusal">
    <b>{t.settings.mayDeleteMore}</b>
    {#each plan.unknown as why, index (index)}<p><Prose text={why} /></p>{/each}
  </div>
{/if}
