<!-- @component What the site's recorder and a camera have said to each other, the latest session first. -->
<script lang="ts">
  import Dialog from '../../components/Dialog.svelte';
  import Loaded from '../../components/Loaded.svelte';
  import { api, ok } from '../../lib/api';
  import { cameraNames } from '../../lib/camera-names.svelte';
  import { fleet } from '../../lib/fleet.svelte';
  import { Resource } from '../../lib/resource.svelte';
  import { formatInstant } from '../../lib/time';
  import { t } from '../../texts';

  let { site, camera, onclose }: { site: string; camera: string; onclose: () => void } = $props();

  const diagnosis = new Resource(() =>
    ok(api.GET('/sites/{site}/cameras/{camera}/diagnosis', { params: { path: { site, camera } } })),
  );
</script>

<Dialog title={t.support.dialogueOf(cameraNames.of(site, camera))} {onclose}>
  <Loaded of={diagnosis}>
    {#snippet children({ model, streams })}
      {#if model}<p>{model}</p>{/if}
      {#each streams as { stream, sessions } (stream)}
        {#each sessions.toReversed() as { began_us, lines }, index (index)}
          {const title = $derived(t.support.session(stream, formatInstant(began_us, fleet.zone(site))))}
          <details class="small" open={index === 0}>
            <summary>{title}</summary>
            <!-- svelte-ignore a11y_no_noninteractive_tabindex -->
            <div class="lines mono" role="region" aria-label={title} tabindex="0">
              {#each lines as line, index (index)}<p>{line}</p>{/each}
            </div>
          </details>
        {:else}<p class="soft">{t.support.noSession}</p>{/each}
      {/each}
    {/snippet}
  </Loaded>
  <div class="row"><button class="btn" onclick={onclose}>{t.common.close}</button></div>
</Dialog>
