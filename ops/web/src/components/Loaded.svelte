<!-- @component Shows data once it has arrived, and why if it hasn't. Data that can't be refreshed stays. -->
<script lang="ts" generics="T">
  import type { Snippet } from 'svelte';
  import type { ApiError } from '../lib/api';
  import { t } from '../texts';
  import Refusal from './Refusal.svelte';

  let { of, children }: { of: { value?: T; error?: ApiError; reload: () => unknown }; children: Snippet<[T]> } =
    $props();
</script>

{#if of.value !== undefined}
  <!-- The banner already reports a server that doesn't answer. -->
  {#if of.error?.status}<Refusal error={of.error} />{/if}
  {@render children(of.value)}
{:else if of.error}
  <div class="row">
    <Refusal error={of.error} />
    <button type="button" class="btn" onclick={of.reload}>{t.common.retry}</button>
  </div>
{:else}
  <p class="pending" role="status">{t.common.loading}</p>
{/if}
