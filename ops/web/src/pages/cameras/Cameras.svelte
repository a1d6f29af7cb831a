<script lang="ts">
  import Dialog from '../../components/Dialog.svelte';
  import Head from '../../components/Head.svelte';
  import Icon from '../../components/Icon.svelte';
  import Loaded from '../../components/Loaded.svelte';
  import Previewed from '../../components/Previewed.svelte';
  import Prose from '../../components/Prose.svelte';
  import Still from '../../components/Still.svelte';
  import { api, ok, type Schemas } from '../../lib/api';
  import { cameraNames } from '../../lib/camera-names.svelte';
  import { fleet } from '../../lib/fleet.svelte';
  import { formatVideo } from '../../lib/format';
  import { href } from '../../lib/links';
  import { Resource } from '../../lib/resource.svelte';
  import { session } from '../../lib/session.svelte';
  import { t } from '../../texts';
  import CameraDialog from './CameraDialog.svelte';
  import Finder from './Finder.svelte';
  import Revisions from './Revisions.svelte';

  import type { CameraSettings } from './requests';

  let { site }: { site: string } = $props();

  const params = $derived({ path: { site } });
  const settings = new Resource(() => ok(api.GET('/sites/{site}/camera-settings', { params })), { everyMs: 3000 });
  const revision = $derived(settings.value?.revision);
  let editing = $state.raw<{ camera?: CameraSettings; revision?: number }>();
  let removing = $state<string>();
  let done = $state('');
  let tested = $state.raw<Schemas['TestedStream'][]>([]);

  const close = () => (editing = removing = undefined);

  function ondone(answer: { message: string; tested?: Schemas['TestedStream'][] }) {
    [done, tested] = [answer.message, answer.tested ?? []];
    close();
    void settings.reload();
  }
</script>

<main id="main">
  <Head trail={[[fleet.name(site), `/sites/${site}`]]} title={t.cameras.title}>
    <p>{settings.value?.connected === false && session.isHub ? t.cameras.offline : t.cameras.text}</p>
    {#snippet buttons()}<button class="btn" onclick={() => (editing = {})}>
        <Icon name="plus" />{t.cameras.addByAddress}
      </button>{/snippet}
  </Head>
  {#if done}<p class="preview" role="status">
      <Prose text={done} /> <a href={href('/live', { site })}>{t.cameras.watch}</a>
      {#each tested as { stream, video } (stream)}
        <br /><small>
          {stream}: {video ? formatVideo(video) : t.cameras.notPlayed}
          {#if video?.certificate}· {t.site.certificate}: {video.certificate.replaceAll(':', ' ')}{/if}
        </small>
      {/each}
    </p>{/if}

  <Loaded of={settings}>
    {#snippet children({ cameras })}
      {#if cameras.length}
        <table class="list cameras">
          <thead>
            <tr>
              <td class="c-pic"></td><th class="c-name">{t.common.camera}</th><th>{t.cameras.url}</th><td
                class="c-buttons"
              ></td>
            </tr>
          </thead>
          <tbody>
            {#each cameras as camera (camera.id)}
              {const { id, settings: own } = $derived(camera)}
              <tr>
                <td><Still {site} camera={id} /></td>
                <td><span class="name">{camera.name || id}</span><small>{id}</small></td>
                <td>
                  {#if own && !camera.overridden}<code>{own.url}</code>{:else}<span class="soft">
                      {t.cameras.inFile}
                    </span>{/if}
                  {#if camera.waiting}<small>{t.cameras.waiting}</small>{/if}
                  {#if camera.needs_password}<p class="bad">{t.cameras.needsPassword}</p>{/if}
                </td>
                <td class="buttons">
                  <a
                    class="btn quiet"
                    href="/sites/{site}/cameras/{id}/settings"
                    aria-label={t.cameraSettings.linkOf(id)}
                  >
                    {t.cameraSettings.link}
                  </a>
                  {#if own && !camera.overridden}
                    <button
                      class="btn quiet"
                      aria-label={t.common.editOf(camera.name || id)}
                      onclick={() => (editing = { camera: own, revision })}
                    >
                      {t.common.edit}
                    </button>
                    <button
                      class="btn quiet"
                      aria-label={t.common.removeOf(camera.name || id)}
                      onclick={() => (removing = id)}
                    >
                      {t.common.remove}
                    </button>
                  {/if}
                </td>
              </tr>
            {/each}
          </tbody>
        </table>
      {/if}
      <Finder {site} {ondone} />
      {#if revision}<Revisions {site} {revision} {ondone} />{/if}
    {/snippet}
  </Loaded>
</main>

{#if editing}<CameraDialog {site} {...editing} {ondone} onclose={close} />{/if}
{#if removing}
  <Dialog title={t.common.removeOf(cameraNames.of(site, removing))} onclose={close}>
    <Previewed
      label={t.common.remove}
      request={{ site, camera: removing }}
      basis={revision}
      {ondone}
      oncancel={close}
      send={(path, dry_run) =>
        ok(
          api.DELETE('/sites/{site}/cameras/{camera}', {
            params: { path, query: { base_revision: revision, dry_run } },
          }),
        )}
    >
      <p>{t.cameras.removeText}</p>
    </Previewed>
  </Dialog>
{/if}
