<!-- @component Where the site doesn't apply some settings of a camera as the hub has sent them. -->
<script lang="ts">
  import Prose from '../../components/Prose.svelte';
  import type { Schemas } from '../../lib/api';
  import { fleet } from '../../lib/fleet.svelte';
  import { formatInstant } from '../../lib/time';
  import { t } from '../../texts';
  import { layersOf, type Footage } from './changes';

  interface Props {
    view: Schemas['SiteSettingsView'];
    camera: string;
    keys: (keyof Footage)[];
  }
  let { view, camera, keys }: Props = $props();

  const { site, exceptions } = $derived(view.delivery);
  const own = $derived(layersOf(view, camera).own);
  const names = $derived(keys.flatMap((key) => [`cameras.${camera}.${key}`, ...(own[key] == null ? [key] : [])]));
</script>

{#each exceptions.filter(({ key }) => names.includes(key)) as { reason, message, due_us }, index (index)}
  <p class="preview">
    <b>{t.settings.exceptions[reason]}.</b>
    <Prose text={message} />
    {#if due_us}{t.settings.due(formatInstant(due_us, fleet.zone(site)))}{/if}
  </p>
{/each}
