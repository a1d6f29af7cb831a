<!-- @component What looks for events in a camera's streams, and whether it works. -->
<script lang="ts">
  import Prose from '../../components/Prose.svelte';
  import { nameOfModule } from '../../events/events';
  import type { Schemas } from '../../lib/api';
  import { t } from '../../texts';

  let { camera }: { camera: Schemas['Camera'] } = $props();

  function nameOf(source: string): string {
    const module = /^module:(.*)/.exec(source)?.[1];
    if (module) return nameOfModule(module);
    return source === 'camera' ? t.events.camerasOwn : source;
  }
</script>

{#each camera.streams.flatMap((stream) => stream.detectors ?? []) as { source, state, detail, tamper }, index (index)}
  <p class="detector">
    <small class={{ bad: state === 'failing' }}>
      {nameOf(source)}: {t.events.detectorStates[state]}{#if detail}. <Prose text={detail} />{/if}
    </small>
  </p>
  {#if tamper}<p class="bad detector">{t.events.tampered(tamper)}</p>{/if}
{/each}
