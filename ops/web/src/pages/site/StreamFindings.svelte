<!-- @component What the recorder has found out about a camera's streams. -->
<script lang="ts">
  import Confirm from '../../components/Confirm.svelte';
  import { api, ok, type Schemas } from '../../lib/api';
  import { formatVideo } from '../../lib/format';
  import { session } from '../../lib/session.svelte';
  import { t } from '../../texts';

  let { site, camera }: { site: string; camera: Schemas['Camera'] } = $props();

  let confirmed = $state<string>();
  const pinned = $derived(camera.streams.find(({ video }) => video?.certificate)?.video?.certificate);
  const shown = $derived(camera.streams.find((stream) => stream.unconfirmed_certificate)?.unconfirmed_certificate);
  let accepted = $state<string | null>();
  const other = $derived(camera.streams.find(({ flaws }) => flaws?.other_device)?.flaws?.other_device);
  const change = $derived(other && `${other.expected} ${other.found}`);

  async function accept(serial: string) {
    const [params, asked] = [{ path: { site, camera: camera.camera } }, change];
    await ok(api.POST('/sites/{site}/cameras/{camera}/device', { params, body: { serial } }));
    accepted = asked;
  }

  async function trust(fingerprint: string) {
    const params = { path: { site, camera: camera.camera } };
    await ok(api.POST('/sites/{site}/cameras/{camera}/certificate', { params, body: { fingerprint } }));
    confirmed = fingerprint;
  }
</script>

{#each camera.streams as { stream, video, frame_loss, multicast } (stream)}
  {#if video}<p><small>{camera.streams.length > 1 ? `${stream}: ` : ''}{formatVideo(video, multicast)}</small></p>{/if}
  {#if frame_loss}<p class="bad">{t.site.losesFrames(frame_loss.share)}</p>{/if}
{/each}
{#if other && change !== accepted}
  <p class="bad">{t.site.otherDevice(other.found, other.expected)}</p>
  {#if other.moved_to}<p>{t.site.movedTo(other.moved_to)}</p>{/if}
  {#if session.may('administer', site)}
    <Confirm
      label={t.site.accept}
      title={t.site.acceptFor(camera.name || camera.camera)}
      text={t.site.acceptText(other.found)}
      run={() => accept(other.found)}
    />
  {/if}
{/if}
{#if shown && shown !== confirmed}
  <p class="bad">{t.site.newCertificate}</p>
  {#if session.may('administer', site)}
    <Confirm
      label={t.site.trust}
      title={t.site.trustOf(camera.name || camera.camera)}
      text={t.site.trustText(shown.replaceAll(':', ' '))}
      run={() => trust(shown)}
    />
  {/if}
{:else if pinned}
  <details class="small soft"><summary>{t.site.certificate}</summary>{pinned.replaceAll(':', ' ')}</details>
{/if}
