<!-- @component The whole picture of a camera's stream at a time, which advances while it plays. -->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import { cameraUrl, sentence } from '../../lib/api';
  import { clock } from '../../lib/clock.svelte';
  import { momentOf, sight } from '../../lib/sight.svelte';
  import { SECOND } from '../../lib/time';
  import { RecordedPlayer, type PictureState } from '../../player/recorded-player';
  import { t } from '../../texts';

  interface Props {
    site: string;
    camera: string;
    /** By default the main stream. */
    stream?: string;
    at: number;
    end: number;
    playing: boolean;
    /** The footage may still be on its way, so the time stands still for a while where there is none. */
    waits?: boolean;
    children: Snippet;
  }
  let { site, camera, stream, at = $bindable(), end, playing = $bindable(), waits = false, children }: Props = $props();

  const TICK_MS = 40;
  const ARRIVES_WITHIN = 30 * SECOND;
  let h264 = $state<1>();
  let shown = $state<PictureState>('loading');
  let refusal = $state<string>();
  let videoWidth = $state(0);
  let videoHeight = $state(0);
  const isEmpty = $derived(shown === 'absent' || shown === 'failed' || shown === 'undecodable');

  function play(video: HTMLVideoElement) {
    const player = new RecordedPlayer(video, cameraUrl(site, camera, 'hls.m3u8'), { stream, mute: 1, h264 });
    player.isFilling = waits;
    let lastMs = performance.now();
    const timer = setInterval(() => {
      const isAwaited = waits && shown === 'absent' && clock.nowUs() - at < ARRIVES_WITHIN;
      const [elapsedMs, speed] = [performance.now() - lastMs, +(playing && shown !== 'loading' && !isAwaited)];
      lastMs += elapsedMs;
      at = Math.min(end, at + Math.round(speed * elapsedMs * 1000));
      playing &&= at < end;
      [shown, refusal] = [player.follow(at, speed, true), player.refusal];
      if (shown === 'undecodable') h264 = 1;
    }, TICK_MS);
    return () => {
      clearInterval(timer);
      player.close();
    };
  }
</script>

<span
  class="picture still"
  aria-busy={shown === 'loading'}
  style:--ratio={videoHeight ? videoWidth / videoHeight : undefined}
>
  <video hidden={isEmpty} muted playsinline aria-hidden="true" bind:videoWidth bind:videoHeight {@attach play}></video>
  {#if sight.limitOn(momentOf({ site, camera }, at))}<small>{t.sight.title}</small>
  {:else if isEmpty || refusal}<small>{refusal ? sentence(refusal) : t.common.noPicture}</small>{/if}
  {@render children()}
</span>
