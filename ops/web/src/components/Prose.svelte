<!-- @component A message of the server, in which backticks enclose commands and settings. -->
<script lang="ts">
  import { sentence } from '../lib/api';
  import { withoutCommands } from '../lib/format';
  import { session } from '../lib/session.svelte';
  import { t } from '../texts';

  let { text }: { text: string } = $props();
  const shown = $derived(session.isShopkeeper && text ? withoutCommands(text) || t.common.askTechnician : text);
</script>

{#each sentence(shown).split('`') as part, index}{#if index % 2}<code>{part}</code>{:else}{part}{/if}{/each}
