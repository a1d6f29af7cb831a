<script lang="ts">
  import Choice from '../../components/Choice.svelte';
  import Field from '../../components/Field.svelte';
  import Icon from '../../components/Icon.svelte';
  import { t } from '../../texts';

  import { toDraft, type GrantDraft } from './grants';

  let { drafts = $bindable() }: { drafts: GrantDraft[] } = $props();
</script>

{#each drafts as draft, index (draft)}
  <fieldset class="fields grant" aria-label={t.accounts.rights}>
    <div class="two">
      <Choice label={t.accounts.role} options={Object.entries(t.accounts.roles)} bind:value={draft.role} />
      <Choice label={t.accounts.scope} options={Object.entries(t.accounts.scopes)} bind:value={draft.scope} />
    </div>
    {#if draft.scope === 'sites'}
      <Field label={t.accounts.siteIds} placeholder="shop-1, shop-2" required bind:value={draft.where} />
    {:else if draft.scope === 'label'}
      <Field label={t.accounts.label} placeholder="region=north" pattern=".+=.+" required bind:value={draft.where} />
    {/if}
    <p class="small soft">{t.accounts.roleTexts[draft.role]}</p>
    <div class="row">
      <label class="tick"><input type="checkbox" bind:checked={draft.export} />{t.accounts.mayExport}</label>
      {#if drafts.length > 1}<button type="button" class="btn quiet far" onclick={() => drafts.splice(index, 1)}>
          {t.common.remove}
        </button>{/if}
    </div>
  </fieldset>
{/each}
<div>
  <button type="button" class="btn quiet" onclick={() => drafts.push(toDraft())}>
    <Icon name="plus" />{t.accounts.addRole}
  </button>
</div>
