<!-- @component What the user may do with a site in its present state. -->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import Choice from '../../components/Choice.svelte';
  import Field from '../../components/Field.svelte';
  import Loaded from '../../components/Loaded.svelte';
  import Previewed from '../../components/Previewed.svelte';
  import Prose from '../../components/Prose.svelte';
  import { api, ok, type Schemas } from '../../lib/api';
  import { clock } from '../../lib/clock.svelte';
  import { fleet } from '../../lib/fleet.svelte';
  import { Resource } from '../../lib/resource.svelte';
  import { session } from '../../lib/session.svelte';
  import { SECOND, formatLength, formatRecent } from '../../lib/time';
  import { t } from '../../texts';
  import DrillForm from '../drills/DrillForm.svelte';
  import AccessCode from './AccessCode.svelte';
  import LabelForm from './LabelForm.svelte';
  import NetworkForm from './NetworkForm.svelte';
  import ReplaceForm from './ReplaceForm.svelte';
  import RevokeForm from './RevokeForm.svelte';

  let { site, why, onchange }: { site: string; why: Schemas['SiteExplanation']; onchange: () => unknown } = $props();

  const MAINTENANCE_S = [1800, 3600, 7200, 14_400, 28_800];
  let open = $state<string>();
  let done = $state('');
  let reason = $state('');
  let forS = $state(3600);

  const params = $derived({ path: { site } });
  const { life, plan, pinned, placement, drill, revoked } = $derived(why.known);
  const maintenance = $derived(plan && 'Maintenance' in plan ? plan.Maintenance : undefined);
  const previewed = $derived({ send, ondone, basis: [life, plan, pinned] });
  const networks = new Resource(
    () => (session.may('administer') ? ok(api.GET('/camera-networks/{site}', { params })) : undefined),
    { everyMs: 5000 },
  );
  const allowed = $derived(
    networks.value &&
      (networks.value.networks.join(', ') || (networks.value.configured.length ? t.network.inFile : t.common.none)),
  );

  function send(request: Schemas['SiteRequest'], dry_run: boolean) {
    return ok(api.POST('/sites/{site}/actions', { params, body: { ...request, dry_run } }));
  }

  function ondone({ message }: { message: string }) {
    [open, done, reason] = [undefined, message, ''];
    void networks.reload();
    void fleet.reload();
    onchange();
  }

  function toggle(title: string, isOpen: boolean) {
    if (isOpen) [open, done] = [title, ''];
    else if (open === title) open = undefined;
  }
</script>

{#snippet action(title: string, body: Snippet, note?: string | null)}
  <details bind:open={() => open === title, (isOpen) => toggle(title, isOpen)}>
    <summary>{title} <span>{note}</span></summary>
    {#if open === title}<div class="then">{@render body()}</div>{/if}
  </details>
{/snippet}

{#snippet failBack()}
  <Previewed {...previewed} label={t.site.failBackNow} request={{ action: 'failback' }} />
{/snippet}

{#snippet failOver()}
  <Previewed
    {...previewed}
    label={t.site.failOverNow}
    request={reason.trim() ? { action: 'failover', reason } : undefined}
  >
    <Field label={t.common.reason} hint={t.site.reasonHint} required bind:value={reason} />
  </Previewed>
{/snippet}

{#snippet maintain()}
  <Previewed
    {...previewed}
    label={maintenance ? t.site.endMaintenance : t.site.startMaintenance}
    request={{ action: 'maintenance', for_s: maintenance ? null : forS }}
  >
    {#if maintenance}
      <p class="small soft">{t.common.startedBy(maintenance.by)}</p>
    {:else}
      <Choice
        label={t.common.length}
        options={MAINTENANCE_S.map((s) => [s, formatLength(s * SECOND)])}
        bind:value={forS}
      />
    {/if}
  </Previewed>
{/snippet}

{#snippet rehearse()}
  {#if drill}<a href="/drills/{drill.order.id}">{t.drills.running}</a>{:else}<DrillForm {site} />{/if}
{/snippet}

{#snippet rename()}<LabelForm {site} ondone={() => ondone({ message: t.common.saved })} />{/snippet}

{#snippet network()}
  <Loaded of={networks}>
    {#snippet children(view)}<NetworkForm {site} {view} hasGateway={why.gateways.length > 0} {ondone} />{/snippet}
  </Loaded>
{/snippet}

{#snippet replace()}<ReplaceForm {site} {onchange} />{/snippet}

{#snippet revoke()}<RevokeForm {site} {send} {ondone} />{/snippet}

{#snippet accessCode()}<AccessCode {site} />{/snippet}

<section aria-label={t.site.actions}>
  <h2>{t.site.actions}</h2>
  <div class="panel">
    {#if done}<p class="small" role="status"><Prose text={done} /></p>{/if}
    <div class="acts">
      {#if session.may('operate', site)}
        {#if why.recording.authority_at_standby}
          {@render action(t.site.failBack, failBack)}
        {:else if placement}
          {@render action(t.site.failOver, failOver, t.site.toHost(placement))}
        {/if}
        {@render action(
          t.site.maintenance,
          maintain,
          maintenance ? t.common.until(formatRecent(maintenance.until, clock.nowUs(), fleet.zone(site))) : t.site.off,
        )}
        {#if !session.isShopkeeper}{@render action(t.site.drill, rehearse, drill && t.site.running)}{/if}
      {/if}
      {#if session.may('administer', site)}{@render action(t.site.nameAndLabels, rename)}{/if}
      {@render action(t.site.accessCode, accessCode, t.site.forOutages)}
      {#if !revoked}
        {#if session.may('administer')}
          {@render action(t.network.title, network, allowed)}
          {@render action(t.machine.replace, replace)}
        {/if}
        {#if session.may('administer', site)}{@render action(t.machine.revoke, revoke)}{/if}
      {/if}
    </div>
  </div>
</section>
