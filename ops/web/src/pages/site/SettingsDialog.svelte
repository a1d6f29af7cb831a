<!-- @component Changes a site's own settings. Only what the dry run was shown for can be saved. -->
<script lang="ts">
  import { tick, untrack } from 'svelte';
  import Dialog from '../../components/Dialog.svelte';
  import Form from '../../components/Form.svelte';
  import { api, ok, type Schemas } from '../../lib/api';
  import { fleet } from '../../lib/fleet.svelte';
  import { t } from '../../texts';
  import PlanForm from './PlanForm.svelte';
  import { fromForm, toForm, type Settings } from './settings';
  import SettingsFields from './SettingsFields.svelte';

  interface Props {
    site: string;
    view: Schemas['SiteSettingsView'];
    onclose: (message?: string) => void;
  }
  let { site, view, onclose }: Props = $props();

  const params = $derived({ path: { site } });
  let form = $state(untrack(() => toForm(view.own)));
  let reviewed = $state.raw<{ settings: Settings; plan: Schemas['FleetPlan'] }>();
  let body = $state<HTMLElement>();

  /** The button that had the focus is gone afterwards. */
  async function show(step: typeof reviewed) {
    reviewed = step;
    await tick();
    body?.focus();
  }

  async function review() {
    const { own } = await ok(api.GET('/sites/{site}/settings', { params }));
    const settings = fromForm(form, own);
    const plan = await ok(api.PUT('/sites/{site}/settings', { params, body: { settings, dry_run: true } }));
    await show({ settings, plan });
  }

  async function save(accept_deletion: boolean) {
    if (!reviewed) return;
    const body = { settings: reviewed.settings, accept_deletion };
    onclose((await ok(api.PUT('/sites/{site}/settings', { params, body }))).message);
  }
</script>

<Dialog title={t.settings.changeOf(fleet.name(site))} onclose={() => onclose()}>
  <div class="step" tabindex="-1" bind:this={body}>
    {#if reviewed}
      <PlanForm plan={reviewed.plan} {save} oncancel={() => onclose()}>
        <div><button type="button" class="btn quiet" onclick={() => show(undefined)}>{t.settings.back}</button></div>
      </PlanForm>
    {:else}
      <Form label={t.settings.review} submit={review} oncancel={() => onclose()}>
        <SettingsFields {view} bind:form />
      </Form>
    {/if}
  </div>
</Dialog>
