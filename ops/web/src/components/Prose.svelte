<!-- @component A message of the server, in which backticks enclose commands and settings. Those go under Details. -->
<script lang="ts">
  import { sentence } from '../lib/api';
  import { splitTechnical, withoutCommands } from '../lib/format';
  import { session } from '../lib/session.svelte';
  import { t } from '../texts';

  let { text }: { text: string } = $props();
  const [plain, technical] = $derived.by(() => {
    if (session.isShopkeeper) return [text && (withoutCommands(text) || t.common.askTechnician), ''];
    const [plain, technical] = splitTechnical(text);
    if (plain && technical) return [plain, technical];
    // For whoever can act on it, a message that is all command is the message.
    return technical && !session.maySomewhere('operate') ? [t.common.askTechnician, text] : [text, ''];
  });
</script>

{#snippet marked(words: string)}
  {#each sentence(words).split('`') as part, index}{#if index % 2}<code>{part}</code>{:else}{part}{/if}{/each}
{/snippet}

{@render marked(plain)}{#if technical}<details class="technical">
    <summary>{t.common.details}</summary>
    {@render marked(technical)}
  </details>{/if}
