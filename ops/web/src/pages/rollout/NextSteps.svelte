<!-- @component The sites that aren't set up yet, those that have come furthest first. -->
<script lang="ts">
  import { sentence } from '../../lib/api';
  import { fleet } from '../../lib/fleet.svelte';
  import { session } from '../../lib/session.svelte';
  import { t } from '../../texts';
  import InviteAll from './InviteAll.svelte';

  const ROWS = 20;
  const ORDER = Object.keys(t.rollout.steps).reverse();
  const collator = new Intl.Collator(undefined, { numeric: true });

  let limit = $state(ROWS);
  const rows = $derived(
    [...fleet.nextSteps]
      .map(([site, next]) => ({ site, name: fleet.name(site), ...next }))
      .sort((a, b) => ORDER.indexOf(a.step) - ORDER.indexOf(b.step) || collator.compare(a.name, b.name)),
  );
  const uninvited = $derived(rows.filter(({ step }) => step === 'invite').map(({ site }) => site));
</script>

<section class="stack" aria-labelledby="next-steps">
  <div class="row">
    <h2 id="next-steps">{t.rollout.nextSteps}</h2>
    {#if session.may('administer')}<InviteAll sites={uninvited} />{/if}
  </div>
  <table class="list steps">
    <thead>
      <tr>
        <th class="c-site">{t.common.site}</th><th class="c-state">{t.common.state}</th><th>{t.rollout.nextStep}</th>
      </tr>
    </thead>
    <tbody>
      {#each rows.slice(0, limit) as { site, name, step, detail, waiting_cameras } (site)}
        {const cameras = $derived(t.units.cameras(fleet.get(site)?.cameras.total || waiting_cameras))}
        <tr class="goes">
          <td>
            <a class="name" href="/sites/{site}">{name}</a>
            <small>{name === site ? '' : `${site} · `}{cameras}</small>
          </td>
          <td>
            {#if fleet.isUnjoined(site)}<span class="state plain unknown">{t.rollout.notJoined}</span>
            {:else}<span class="state plain">{t.rollout.joined}</span>{/if}
          </td>
          <td>
            {t.rollout.steps[step]}{#if detail}<small>{sentence(detail)}</small>{/if}
          </td>
        </tr>
      {/each}
    </tbody>
  </table>
  {#if rows.length > limit}
    <button class="btn quiet" onclick={() => (limit += 10 * ROWS)}>{t.common.showMore(rows.length - limit)}</button>
  {/if}
</section>
