<!-- @component The streams that are configured for multicast, each with its file. Nothing if there are none. -->
<script lang="ts">
  import Icon from '../../components/Icon.svelte';
  import Refusal from '../../components/Refusal.svelte';
  import { api, ok, type Schemas } from '../../lib/api';
  import { Task } from '../../lib/resource.svelte';
  import { saveFile } from '../../player/common/still';
  import { t } from '../../texts';

  let { cameras }: { cameras: Schemas['Camera'][] } = $props();

  const rows = $derived(
    cameras.flatMap((camera) =>
      camera.streams.flatMap(({ stream, multicast }) => (multicast ? [{ camera, stream, ...multicast }] : [])),
    ),
  );
  const saving = new Task();

  /** A plain link wouldn't show why there is no file. */
  async function save({ site, camera }: Schemas['Camera'], stream: string) {
    const params = { path: { site, camera }, query: { stream } };
    const file = await ok(api.GET('/sites/{site}/cameras/{camera}/multicast.sdp', { params, parseAs: 'blob' }));
    saveFile(`${site}-${camera}-${stream}.sdp`, file);
  }
</script>

{#if rows.length}
  <section class="stack" aria-label={t.multicast.title}>
    <h2>{t.multicast.title}</h2>
    <p class="soft">{t.multicast.text}</p>
    <p><strong>{t.multicast.noLogin}</strong> {t.multicast.noLoginText}</p>
    <table class="list">
      <thead>
        <tr><th>{t.common.camera}</th><th>{t.multicast.group}</th><th>{t.multicast.withoutRecorder}</th><td></td></tr>
      </thead>
      <tbody>
        {#each rows as { camera, stream, group, failure, outlasts_recorder } (`${camera.camera}/${stream}`)}
          {const name = $derived(camera.name || camera.camera)}
          <tr>
            <td><span class="name">{name}</span><small>{stream}</small></td>
            {#if failure}
              <td class="bad" colspan="2">{t.multicast.fails(failure)}</td>
            {:else}
              <td data-label={t.multicast.group}><code>{group}</code></td>
              <td data-label={t.multicast.withoutRecorder}>
                {outlasts_recorder ? t.multicast.goesOn : t.multicast.mayStop}
              </td>
            {/if}
            <td class="buttons">
              {#if group}
                <button
                  class="btn quiet"
                  aria-label={t.multicast.downloadOf(`${name}, ${stream}`)}
                  onclick={() => saving.run(() => save(camera, stream))}
                >
                  <Icon name="download" />{t.multicast.download}
                </button>
              {/if}
            </td>
          </tr>
        {/each}
      </tbody>
    </table>
  </section>
{/if}
<Refusal error={saving.error} />
