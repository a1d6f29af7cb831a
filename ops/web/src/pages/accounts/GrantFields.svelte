<script lang="ts">
  import Choice from '../../components/Choice.svelte';
  import Field from '../../components/Field.svelte';
  import Icon from '../../components/Icon.svelte';
  import { t } from '../../texts';

  import { canBeLimited, toDraft, type GrantDraft } from './grants';
  import ScopeFields from './ScopeFields.svelte';

  let { drafts = $bindable() }: { drafts: GrantDraft[] } = $props();
</script>

{#each drafts as draft, index (draft)}
  <fieldset class="fields grant" aria-label={t.accounts.rights}>
    <ScopeFields bind:scope={draft.scope} bind:where={draft.where}>
      <Choice label={t.accounts.role} options={Object.entries(t.accounts.roles)} bind:value={draft.role} />
    </ScopeFields>
    <p class="small soft">{t.accounts.roleTexts[draft.role]}</p>
    {#if canBeLimited(draft)}<div class="two">
        <Field label={t.accounts.onlyCameras} hint={t.accounts.onlyCamerasHint} bind:value={draft.cameras} />
        <Field
          label={t.accounts.onlyMinutes}
          hint={t.accounts.onlyMinutesHint}
          inputmode="numeric"
          pattern=" *[0-9]* *"
          bind:value={draft.minutes}
        />
      </div>{/if}
    <div class="row">
      {#if draft.role !== 'auditor'}<label class="tick">
          <input type="checkbox" bind:checked={draft.export} />{t.accounts.mayExport}
        </label>{/if}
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
