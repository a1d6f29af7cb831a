<!-- @component Says that an export has files in lower quality. One click fetches the main streams and exports again. -->
<script lang="ts">
  import Refusal from '../../components/Refusal.svelte';
  import type { Schemas } from '../../lib/api';
  import { isAtSite, isPlayable, type BarSpan } from '../../lib/bar';
  import { FetchWatch, fetchMainStream, mayFetch } from '../../lib/fetches.svelte';
  import { loadBars } from '../../lib/recent.svelte';
  import { Resource, Task } from '../../lib/resource.svelte';
  import { router } from '../../lib/router.svelte';
  import { mainStreamOf } from '../../lib/streams';
  import { t } from '../../texts';
  import { orderAgain } from './cases';

  let { job, cameras }: { job: Schemas['Job']; cameras: Schemas['Camera'][] } = $props();

  const parts = new Resource(() => Promise.all(job.files.filter((file) => file.stand_in).map(lookUp)), {
    // The site may not have reported the end of the range yet.
    everyMs: 5000,
    until: (all) => all.every(({ spans }) => spans.every(({ state }) => state !== 'unknown')),
  });
  // A case fetches its footage by itself, also for somebody who may not ask for a fetch.
  const atSite = $derived(
    (parts.value ?? []).flatMap(({ camera, range, spans }) => {
      const of = cameras.find((one) => one.camera === camera);
      const canBeSent = of && (job.case ? mainStreamOf(of)?.replicate !== 'never' : mayFetch(of));
      return canBeSent && spans.some(({ state }) => isAtSite(state)) ? [{ of, range }] : [];
    }),
  );
  const hasArrived = $derived(parts.value?.some(({ spans }) => isMainHere(spans)));
  const task = new Task();
  let fetches = $state.raw<Schemas['FetchProgress'][]>([]);
  const watch = new FetchWatch(() => fetches);

  function isMainHere(spans: BarSpan[]) {
    return spans.every(({ state, stream }) => !stream && (isPlayable(state) || state === 'missing'));
  }

  async function lookUp({ camera, clip }: Schemas['ExportedFile']) {
    const range = job.clips?.[clip ?? -1] ?? job;
    const bars = await loadBars(job.site, [camera], range.from_us, range.to_us);
    return { camera, range, spans: bars.get(camera) ?? [] };
  }

  const exportAgain = async () => router.go(await orderAgain(job));

  async function start() {
    const wanted = atSite.filter(({ of }) => mayFetch(of));
    fetches = await Promise.all(wanted.map(({ of, range }) => fetchMainStream(of, range.from_us, range.to_us)));
    if (!fetches.length) await exportAgain();
  }

  $effect(() => {
    if (!watch.hasArrived || !fetches.length || task.busy) return;
    fetches = [];
    void task.run(exportAgain);
  });
</script>

<div class="row">
  <p>
    <b>{t.exports.lowerQuality}</b>
    {#if parts.value && cameras.length}{atSite.length || hasArrived ? t.exports.again : t.exports.noFullQuality}{/if}
  </p>
  {#if watch.text}<p role="status">{watch.text}</p>
  {:else if atSite.length || hasArrived}
    <button class="btn" disabled={task.busy} onclick={() => task.run(start)}>
      {atSite.length ? t.player.fetchFull : t.exports.againInFull}
    </button>
  {/if}
</div>
<Refusal error={task.error ?? watch.error ?? parts.error} />
