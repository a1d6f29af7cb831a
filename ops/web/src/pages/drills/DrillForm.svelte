<!-- @component Starts a drill at `site`, or at one that the user chooses. -->
<script lang="ts">
  import Choice from '../../components/Choice.svelte';
  import Previewed from '../../components/Previewed.svelte';
  import { api, ok, ApiError, sentence, type Schemas } from '../../lib/api';
  import { fleet } from '../../lib/fleet.svelte';
  import { router } from '../../lib/router.svelte';
  import { session } from '../../lib/session.svelte';
  import { SECOND, formatLength } from '../../lib/time';
  import { t } from '../../texts';

  let { site, oncancel }: { site?: string; oncancel?: () => void } = $props();

  const LENGTHS_S = [10, 30, 60, 300];
  const sites = fleet.options.filter(([site]) => session.may('operate', site));
  let chosen = $state(sites[0]?.[0]);
  let kind = $state('recorder');
  let lengthS = $state(30);
  let wantsReal = $state(false);
  // Really stopping a whole site loses footage, so only the command line offers that.
  const mayBeReal = $derived(kind !== 'site');

  async function send(request: Schemas['DrillRequest'], dry_run: boolean) {
    const outcome = await ok(api.POST('/drills', { body: { ...request, dry_run } }));
    const { message } = outcome.sites[site ?? chosen];
    if (!outcome.ok) throw new ApiError(409, sentence(message));
    return { id: outcome.id, message };
  }
</script>

<Previewed
  label={t.drills.start}
  request={{ sites: [site ?? chosen], kind, length_s: lengthS, shadow: !(wantsReal && mayBeReal) }}
  {send}
  {oncancel}
  ondone={({ id }) => router.go(`/drills/${id}`)}
>
  {#if !site}<Choice label={t.common.site} options={sites} bind:value={chosen} />{/if}
  <div class="two">
    <Choice label={t.drills.failure} options={Object.entries(t.drills.kinds)} bind:value={kind} />
    <Choice
      label={t.common.length}
      options={LENGTHS_S.map((s) => [s, formatLength(s * SECOND)])}
      bind:value={lengthS}
    />
  </div>
  {#if mayBeReal}<label class="tick">
      <input type="checkbox" bind:checked={wantsReal} />{kind === 'wan' ? t.drills.reallyCut : t.drills.reallyStop}
    </label>{/if}
</Previewed>
