<!-- @component What a change of settings would do, with the footage that it would delete. -->
<script lang="ts">
  import DoomedFootage from '../../components/DoomedFootage.svelte';
  import Prose from '../../components/Prose.svelte';
  import { cameraNames } from '../../lib/camera-names.svelte';
  import { t } from '../../texts';
  import type { Plan } from './settings';

  let { plan }: { plan: Plan } = $props();

  const names: Record<string, string | undefined> = { ...t.settings.names, ...t.cameraSettings.names };

  /** `own.` marks a setting that keeps its value, but moves between a profile and the site. */
  function nameOf(key: string, site?: string | null): string {
    const [, camera, ofCamera] = /^cameras\.([^.]+)\.(.+)/.exec(key) ?? [];
    if (camera) return `${cameraNames.of(site, camera)}, ${nameOf(ofCamera)}`;
    return key.startsWith('own.') ? t.settings.asOwn(nameOf(key.slice('own.'.length), site)) : (names[key] ?? key);
  }

  function valueOf(key: string | null | undefined, value?: string | null): string {
    if (value == null) return t.settings.unset;
    if (key?.endsWith('motion_masks')) return t.cameraSettings.maskCount(value.split('[').length - 2);
    return key?.endsWith('motion') ? t.settings.choices[value === 'true' ? 'on' : 'off'] : value;
  }
</script>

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
<DoomedFootage {plan} />
