<!-- @component Where other programs get a camera's streams from this hub or site, and how they sign in. -->
<script lang="ts">
  import Copyable from '../../components/Copyable.svelte';
  import Loaded from '../../components/Loaded.svelte';
  import Prose from '../../components/Prose.svelte';
  import { api, ok, type Schemas } from '../../lib/api';
  import { clock } from '../../lib/clock.svelte';
  import { formatVideo } from '../../lib/format';
  import { Resource } from '../../lib/resource.svelte';
  import { session } from '../../lib/session.svelte';
  import { SECOND } from '../../lib/time';
  import { t } from '../../texts';

  let { camera }: { camera: Schemas['Camera'] } = $props();

  // The node that answers may change, and with it the address.
  const server = new Resource(() => ok(api.GET('/rtsp')), { everyMs: 10_000 });
  const aMinuteAgo = new Date((clock.nowUs() - 60 * SECOND) / 1000).toISOString().replace(/\.\d+/, '');
</script>

<section class="stack">
  <h2>{t.rtsp.title}</h2>
  <Loaded of={server}>
    {#snippet children({ listeners })}
      {#if listeners.length}
        <p class="soft">{t.rtsp.text(session.isHub)}</p>
        {#each camera.streams as { stream, state, replicate, video } (stream)}
          <h3>
            {t.rtsp.stream(stream)}
            {#if video}<small class="weak">{formatVideo({ ...video, udp: false, certificate: null })}</small>{/if}
          </h3>
          {#if state === 'not configured'}
            <p class="small">{t.rtsp.removed}</p>
          {:else if session.isHub && replicate !== 'live'}
            <p class="small">{t.rtsp.notSentLive}</p>
          {/if}
          {#each listeners as { url, local_only } (url)}
            <div>
              <Copyable text="{url}/{camera.site}/{camera.camera}/{stream}" />
              {#if local_only}
                <small class="soft">{t.rtsp.localOnly}</small>
              {:else if url.startsWith('rtsp:')}
                <small class="soft">{t.rtsp.unencrypted}</small>
              {/if}
            </div>
          {/each}
        {/each}
        <h3>{t.rtsp.signIn}</h3>
        <p>
          <Prose text={t.rtsp.signInText(session.isHub)} />
          {#if session.isHub && session.may('administer')}<a href="/accounts">{t.rtsp.createToken}</a>{/if}
        </p>
        <h3>{t.rtsp.recordings}</h3>
        <p><Prose text={t.rtsp.recordingsText(aMinuteAgo)} /></p>
      {:else}
        <p class="soft"><Prose text={t.rtsp.off(session.isHub)} /></p>
      {/if}
    {/snippet}
  </Loaded>
</section>
