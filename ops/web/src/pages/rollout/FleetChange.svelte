<!-- @component Shows the hub's plan for a change of the fleet, and carries out that very plan. -->
<script lang="ts">
  import DoomedFootage from '../../components/DoomedFootage.svelte';
  import Form from '../../components/Form.svelte';
  import Loaded from '../../components/Loaded.svelte';
  import Prose from '../../components/Prose.svelte';
  import { ApiError, type Schemas } from '../../lib/api';
  import { fleet } from '../../lib/fleet.svelte';
  import { Resource } from '../../lib/resource.svelte';
  import { t } from '../../texts';
  import { consent, mayDelete } from '../site/settings';
  import { cameraActions, rowsOf, tally, withNames } from './plan';
  import PlanTable from './PlanTable.svelte';
  import Unprotected from './Unprotected.svelte';

  type Plan = Schemas['FleetPlan'];
  interface Props {
    label: string;
    /** The plan is made anew when state changes that this reads. */
    send: (terms: Pick<Schemas['ApplyFleet'], 'dry_run' | 'accept_deletion' | 'base_revision'>) => Promise<Plan>;
    ondone: (done: Plan) => unknown;
    oncancel: () => void;
  }
  let { label, send, ondone, oncancel }: Props = $props();

  const CONFLICT = 409;
  const planned = new Resource(() => send({ dry_run: true }));
  /** A tick counts only for the plan at which it was set. */
  let accepted = $state.raw<Plan>();
  /** Notes also list sites that the plan doesn't change. */
  const knownNames = $derived(
    Object.fromEntries([...fleet.options, ...[...fleet.unjoined].map((site) => [site, fleet.name(site)] as const)]),
  );

  async function carryOut(plan: Plan) {
    try {
      const done = await send({ accept_deletion: accepted === plan, base_revision: plan.revision });
      void fleet.reload();
      ondone(done);
    } catch (error) {
      if (ApiError.from(error).status !== CONFLICT) throw error;
      await planned.reload();
      const isOutdated = planned.value?.revision !== plan.revision && !/interrupted/.test(String(error));
      throw isOutdated ? new ApiError(CONFLICT, t.rollout.outdated) : error;
    }
  }
</script>

<div class="planned stack">
  <Loaded of={planned}>
    {#snippet children(plan)}
      {const rows = $derived(rowsOf(plan.changes))}
      {const deletes = $derived(mayDelete(plan))}
      {const counts = $derived([
        ...t.rollout.tally(...tally(rows.filter(({ site }) => site).map(({ action }) => action)), 'site'),
        ...t.rollout.tally(...tally(rows.flatMap(cameraActions)), 'camera'),
        ...t.rollout.tally(...tally(rows.filter(({ profile }) => profile).map(({ action }) => action)), 'profile'),
      ])}
      <Form {label} disabled={!rows.length || (deletes && accepted !== plan)} submit={() => carryOut(plan)} {oncancel}>
        <div class="preview" role="status">
          <p class="weak">{t.common.preview}</p>
          <p><b>{rows.length ? `${counts.join(', ')}.` : t.settings.noChange}</b></p>
          {#each plan.notes as note, index (index)}<p class="soft">
              <Prose text={withNames(note, { ...knownNames, ...plan.names })} />
            </p>{/each}
        </div>
        <Unprotected {plan} />
        <DoomedFootage {plan} namesSites />
        {#if deletes}
          <label class="tick">
            <input type="checkbox" bind:checked={() => accepted === plan, (on) => (accepted = on ? plan : undefined)} />
            {consent(plan)}
          </label>
        {/if}
      </Form>
      <!-- Outside the form, or Enter in its search field would apply the plan. -->
      {#if rows.length}<PlanTable {rows} names={plan.names} />{/if}
    {/snippet}
  </Loaded>
</div>
