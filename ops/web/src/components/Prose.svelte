<!-- @component A message of the server, in which backticks enclose commands and settings. -->
<script lang="ts">
  import { sentence } from '../lib/api';

  let { text }: { text: string } = $props();
</script>

{#each sentence(text).split('`') as part, index}{#if index % 2}<code>{part}</code>{:else}{part}{/if}{/each}
