<!-- @component Whether a camera's modules would go on at the standby. -->
<script lang="ts">
  import Prose from '../components/Prose.svelte';
  import type { Schemas } from '../lib/api';
  import { t } from '../texts';
  import { nameOfModule } from './events';

  let { modules = [] }: { modules?: Schemas['StandbyModule'][] } = $props();
</script>

{#each modules as module (module.name)}
  {const name = $derived(nameOfModule(module.name))}
  <p class="detector">
    <small class={{ bad: module.needs_attention }}>
      {#if module.protected}{t.events.standbyRuns(name)}{:else}{t.events.standbyLacks(name)}
        <Prose text={module.reason} />{/if}
    </small>
  </p>
{/each}
