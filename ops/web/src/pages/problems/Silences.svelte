<script lang="ts">
  import Confirm from '../../components/Confirm.svelte';
  import { api, ok, type Schemas } from '../../lib/api';
  import { cameraNames } from '../../lib/camera-names.svelte';
  import { fleet } from '../../lib/fleet.svelte';
  import { problems } from '../../lib/problems.svelte';
  import { session } from '../../lib/session.svelte';
  import { formatInstant } from '../../lib/time';
  import { t } from '../../texts';

  type Silence = Schemas['Silence'];
  let { silences, onchange }: { silences: Silence[]; onchange: () => unknown } = $props();

  const ROWS = 50;
  let limit = $state(ROWS);
  const summaries = $derived(new Map(problems.value?.problems.map(({ id, summary, title }) => [id, title ?? summary])));

  function place({ site, camera, problem }: Silence): string {
    if (!site) return problem ? t.silences.hub : t.silences.allSites;
    return fleet.name(site) + (camera ? ` / ${cameraNames.of(site, camera)}` : '');
  }

  function subject({ problem, kind }: Silence): string {
    const wider = problem ? t.silences.oneProblem : t.silences.allProblems;
    return summaries.get(problem ?? '') ?? kind?.replaceAll('_', ' ') ?? wider;
  }

  async function end(silence: number) {
    await ok(api.DELETE('/silences/{silence}', { params: { path: { silence: String(silence) } } }));
    void onchange();
  }
</script>

<section class="silences">
  <h2>{t.silences.title}</h2>
  <table class="list">
    <thead>
      <tr><th>{t.silences.what}</th><th>{t.silences.until}</th><th>{t.common.who}</th><td></td></tr>
    </thead>
    <tbody>
      {#each silences.slice(0, limit) as silence (silence.id)}
        {const zone = $derived(fleet.zone(silence.site))}
        <tr>
          <td><b>{place(silence)}</b><small>{subject(silence)}</small></td>
          <td data-label={t.silences.until}>
            {silence.until_us ? formatInstant(silence.until_us, zone) : t.silences.whenOver}
          </td>
          <td data-label={t.common.who}>
            {silence.by}{#if silence.note}: {silence.note}{/if}
            <small>{formatInstant(silence.at_us, zone)}</small>
          </td>
          <td class="buttons">
            {#if session.may('operate', silence.site ?? undefined)}
              <Confirm
                label={t.silences.end}
                title={t.silences.endOf(place(silence))}
                text={t.silences.endText}
                run={() => end(silence.id)}
              />
            {/if}
          </td>
        </tr>
      {/each}
    </tbody>
  </table>
  {#if silences.length > limit}
    <button class="btn" onclick={() => (limit += ROWS)}>{t.common.showMore(silences.length - limit)}</button>
  {/if}
</section>
