<script lang="ts">
  import Choice from '../../components/Choice.svelte';
  import Icon from '../../components/Icon.svelte';
  import { t } from '../../texts';

  import { toDraft, type GrantDraft } from './grants';
  import ScopeFields from './ScopeFields.svelte';

  let { drafts = $bindable() }: { drafts: GrantDraft[] } = $props();
</script>

{#each drafts as draft, index (draft)}
  <fieldset class="fields grant" aria-label={t.accounts.rights}>
    <ScopeFields bind:scope={draft.scope} bind:where={draft.where}>
      <Choice label={t.accounts.role} options={Object.entries(t.accounts.roles)} bind:value={draft.role} />
    </ScopeFields>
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
