<!-- @component The recorded footage that an export lacks, and how to get it. -->
<script lang="ts">
  import Refusal from '../../components/Refusal.svelte';
  import type { Schemas } from '../../lib/api';
  import { fleet } from '../../lib/fleet.svelte';
  import { Task } from '../../lib/resource.svelte';
  import { router } from '../../lib/router.svelte';
  import { formatLength, formatRange } from '../../lib/time';
  import { t } from '../../texts';
  import { orderAgain } from './cases';

  let { job, nameOf }: { job: Schemas['Job']; nameOf: (camera: string) => string } = $props();

  const zone = $derived(fleet.zone(job.site));
  const leftOut = $derived(job.left_out ?? []);
  const task = new Task();
  const exportAgain = async () => router.go(await orderAgain(job));
</script>

<section class="stack" aria-labelledby="left-out">
  <h2 id="left-out" class="bad">{t.exports.leftOut}</h2>
  <ul>
    {#each leftOut as { camera, from_us, to_us, why }, index (index)}
      <li>{nameOf(camera)}, {formatRange(from_us, to_us, zone)}, {formatLength(to_us - from_us)}: {why}</li>
    {/each}
  </ul>
  <div class="row">
    <p>{[...new Set(leftOut.map(({ advice }) => advice))].join(' ')}</p>
    <!-- The same order without its masks would give the unmasked footage. -->
    {#if !job.masking}
      <button class="btn" disabled={task.busy} onclick={() => task.run(exportAgain)}>
        {t.exports.exportAgain}
      </button>
    {/if}
  </div>
  <Refusal error={task.error} />
</section>
