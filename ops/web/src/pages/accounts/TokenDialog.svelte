<script lang="ts">
  import Choice from '../../components/Choice.svelte';
  import Copyable from '../../components/Copyable.svelte';
  import Dialog from '../../components/Dialog.svelte';
  import Field from '../../components/Field.svelte';
  import Form from '../../components/Form.svelte';
  import { api, ok } from '../../lib/api';
  import { clock } from '../../lib/clock.svelte';
  import { fleet } from '../../lib/fleet.svelte';
  import { DAY, formatDate } from '../../lib/time';
  import { readDays } from '../../lib/typed';
  import { t } from '../../texts';
  import GrantFields from './GrantFields.svelte';

  import { fromDraft, toDraft, type GrantDraft } from './grants';
  import ScopeFields from './ScopeFields.svelte';

  let { onclose }: { onclose: () => void } = $props();
  let name = $state('');
  let validity = $state('90');
  const { value: days, problem } = $derived(readDays(validity));
  const hint = $derived(
    days ? t.accounts.validFor(days, formatDate(clock.tickUs + days * DAY, fleet.zone())) : undefined,
  );
  let drafts = $state([toDraft()]);
  let use = $state('roles');
  const poster = $state({ ...toDraft(), scope: 'sites' as GrantDraft['scope'] });
  let token = $state<string | null>();

  async function submit() {
    if (!days) return;
    const rights =
      use === 'events' ? { grants: [], posts_events: fromDraft(poster).scope } : { grants: drafts.map(fromDraft) };
    ({ token } = await ok(api.POST('/tokens', { body: { name: name.trim(), days, ...rights } })));
  }
</script>

<Dialog title={t.accounts.addToken} {onclose}>
  {#if token}
    <div class="stack">
      <p role="status">{t.common.shownOnce}</p>
      <Copyable text={token} />
      <button class="btn" onclick={onclose}>{t.common.close}</button>
    </div>
  {:else}
    <Form label={t.accounts.createToken} disabled={!days} {submit} oncancel={onclose}>
      <div class="two">
        <Field label={t.common.name} placeholder="monitoring" required bind:value={name} />
        <Field label={t.accounts.days} {hint} {problem} required bind:value={validity} />
      </div>
      <Choice label={t.events.tokenUse} options={Object.entries(t.events.tokenUses)} bind:value={use} />
      {#if use === 'events'}
        <fieldset class="fields grant" aria-label={t.accounts.rights}>
          <ScopeFields bind:scope={poster.scope} bind:where={poster.where} />
          <p class="small soft">{t.events.eventTokenText}</p>
        </fieldset>
      {:else}<GrantFields bind:drafts />{/if}
    </Form>
  {/if}
</Dialog>
