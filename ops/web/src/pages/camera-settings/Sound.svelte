<script lang="ts">
  import Dialog from '../../components/Dialog.svelte';
  import Previewed from '../../components/Previewed.svelte';
  import Prose from '../../components/Prose.svelte';
  import { api, ok, type Schemas } from '../../lib/api';
  import { t } from '../../texts';

  interface Props {
    site: string;
    camera: Schemas['ConfiguredCamera'];
    isInFile: boolean;
    reload: () => unknown;
  }
  let { site, camera, isInFile, reload }: Props = $props();

  const texts = t.cameraSettings;
  const isOn = $derived(!!camera.settings?.audio);
  /** What the dialog was opened for. */
  let wanted = $state<boolean>();
  const close = () => (wanted = undefined);

  function send(body: Schemas['CameraPatch'], dry_run: boolean) {
    const params = { path: { site, camera: camera.id } };
    return ok(api.PATCH('/sites/{site}/cameras/{camera}', { params, body: { ...body, dry_run } }));
  }

  async function ondone() {
    await reload();
    close();
  }
</script>

<section class="stack" aria-labelledby="sound">
  <h2 id="sound">{texts.sound}</h2>
  {#if isInFile}
    <p class="small soft"><Prose text={texts.soundInFile} /></p>
  {:else}
    <p role="status">{camera.waiting ? texts.soundWaits(isOn) : texts.soundIs(isOn)}</p>
    <div><button class="btn" onclick={() => (wanted = !isOn)}>{texts.switchSound(!isOn)}</button></div>
  {/if}
</section>

{#if wanted !== undefined}
  <Dialog title={texts.switchSound(wanted)} onclose={close}>
    <Previewed label={t.common.save} request={{ audio: wanted }} {send} {ondone} oncancel={close}>
      <p>{texts.soundText(wanted)}</p>
    </Previewed>
  </Dialog>
{/if}
