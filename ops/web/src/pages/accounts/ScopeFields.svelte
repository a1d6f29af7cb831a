<!-- @component The sites that a right applies to. `children` stands beside the choice. -->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import Choice from '../../components/Choice.svelte';
  import Field from '../../components/Field.svelte';
  import { t } from '../../texts';
  import type { GrantDraft } from './grants';

  interface Props {
    scope: GrantDraft['scope'];
    where: string;
    children?: Snippet;
  }
  let { scope = $bindable(), where = $bindable(), children }: Props = $props();
</script>

<div class="two">
  {@render children?.()}
  <Choice label={t.accounts.scope} options={Object.entries(t.accounts.scopes)} bind:value={scope} />
</div>
{#if scope === 'sites'}
  <Field label={t.accounts.siteIds} placeholder="shop-1, shop-2" required bind:value={where} />
{:else if scope === 'label'}
  <Field label={t.accounts.label} placeholder="region=north" pattern=".+=.+" required bind:value={where} />
{/if}
