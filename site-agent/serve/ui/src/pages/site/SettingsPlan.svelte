<!-- @component What a change of settings would do, with the footage that it would delete. -->
<script lang="ts">
  import Prose from '../../components/Prose.svelte';
  import type { Schemas } from '../../lib/api';
  import { formatBytes } from '../../lib/format';
  import { formatRange } from '../../lib/time';
  import { t } from '../../texts';
  import type { Plan } from './settings';

  let { plan, zone }: { plan: Plan; zone: string } = $props();

  const names: Record<string, string | undefined> = { ...t.settings.names, ...t.cameraSettings.names };

  /** `own.` marks a setting that keeps its value, but moves between a profile and the site. */
  function nameOf(key: string): string {
    const [, camera, ofCamera] = /^cameras\.([^.]+)\.(.+)/.exec(key) ?? [];
    if (camera) return `${camera}, ${nameOf(ofCamera)}`;
    return key.startsWith('own.') ? t.settings.asOwn(nameOf(key.slice('own.'.length))) : (names[key] ?? key);
  }

  function valueOf(key: string | null | undefined, value?: string | null): string {
    if (value == null) return t.settings.unset;
    if (key?.endsWith('motion_masks')) return t.cameraSettings.maskCount(value.split('[').length - 2);
    return key?.endsWith('motion') ? t.settings.choices[value === 'true' ? 'on' : 'off'] : value;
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
  {#each plan.changes as { site, camera, key, before, after }, index (index)}
    {const [from, to] = $derived([before, after].map((value) => valueOf(key, value)))}
    <p>
      <b>
        {[camera && cameraNames.of(site, camera), nameOf(key ?? '', site)].filter(Boolean).join(', ') || t.common.site}:
      </b>
      {from} → {to}{from === to ? t.cameraSettings.redrawn : ''}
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
