<script lang="ts">
  import Time from '../components/Time.svelte';
  import type { Alarm } from '../events/alarms.svelte';
  import { titleOf } from '../events/events';
  import { sentence, type Schemas } from '../lib/api';
  import { isFramed } from '../lib/bar';
  import { clock } from '../lib/clock.svelte';
  import { fetchMainStream, mayFetch } from '../lib/fetches.svelte';
  import { fleet } from '../lib/fleet.svelte';
  import { href } from '../lib/links';
  import { router } from '../lib/router.svelte';
  import { session } from '../lib/session.svelte';
  import { mainStreamOf } from '../lib/streams';
  import { formatClock, MINUTE, SECOND } from '../lib/time';
  import { t } from '../texts';
  import FetchOffer from './FetchOffer.svelte';
  import type { LiveConnection } from './live-connection';
  import { canDecode, H265 } from './live-player';
  import { LiveView } from './live-view.svelte';
  import PictureTools from './PictureTools.svelte';

  interface Props {
    of: Schemas['Camera'];
    connection?: LiveConnection;
    small: boolean;
    large: boolean;
    /** Enlarges the picture, or goes back in time if it is large. */
    onpress: () => void;
    /** The same for the whole wall. */
    zone: string;
    /** The tile adds its view while it is mounted. */
    views: Set<LiveView>;
    alarm?: Alarm;
  }
  let { of, connection, small, large, onpress, zone, views, alarm }: Props = $props();

  const FETCHED = 30 * SECOND;
  const view = new LiveView();
  const { site, camera } = $derived(of);
  const name = $derived(of.name || camera);
  let sound = $derived(large);
  let recorder = $state<Schemas['Recorder']>();
  const main = $derived(mainStreamOf(of));
  /** The stream that is shown because the main stream doesn't arrive. A small tile asks for the smallest anyway. */
  const standIn = $derived.by(() => {
    const { stream, fallback } = view.source ?? {};
    return small || fallback === 'sub_stream' || main?.stream !== 'main' || stream === 'main' ? undefined : stream;
  });
  const isMainAtSite = $derived(!!standIn && view.source?.recorder === 'site' && main?.state === 'recording');

  $effect(() => {
    views.add(view);
    return () => views.delete(view);
  });

  function watch(video: HTMLVideoElement) {
    void view.attempt;
    view.video = video;
    const stop = connection?.watch({ site, camera, recorder, small, sound, h265: canDecode(H265) }, view);
    return () => {
      stop?.();
      view.stop();
    };
  }

  async function replayInFull() {
    const at = Math.round(clock.nowUs()) - FETCHED;
    await fetchMainStream(of, at, at + FETCHED);
    router.go(href('/timeline', { site, camera, at, span: 10 * MINUTE }));
  }

  function shown() {
    view.updateTime();
    const { source, shownUs, video } = view;
    if (!source || !shownUs) return;
    // The server has the original a moment later than the browser has its stand-in.
    return source.fallback
      ? { atUs: shownUs, readyInMs: 1500 }
      : { atUs: shownUs, stream: source.stream, original: video };
  }
</script>

<figure
  class={['picture', { standby: isFramed(view.source?.recorder), empty: view.outage }]}
  aria-label="{fleet.name(site)}, {name}"
  aria-busy={!view.outage && !view.shownUs}
>
  <video muted playsinline aria-hidden="true" ontimeupdate={() => view.updateTime()} {@attach watch}></video>
  <button class="enlarge" aria-label={large ? t.live.replayPicture : t.live.enlarge} onclick={onpress}></button>
  {#if large}<PictureTools {of} {shown} bind:sound />{/if}
  {#if large && isMainAtSite && mayFetch(of)}<FetchOffer label={t.player.fetchLive} start={replayInFull} />{/if}
  {#if view.source}<span class="mark">{t.live.recorders[view.source.recorder]}</span>{/if}
  {#if view.outage}
    {const { cause, detail, sinceUs } = $derived(view.outage)}
    <div class="none">
      <b>{sinceUs ? t.live.noPictureSince(formatClock(sinceUs, zone)) : t.live.noPicture}</b>
      <p>{sentence(t.live.causes[cause] ?? t.timeline.causes[cause] ?? cause.replaceAll('_', ' '))}</p>
      <p class="detail" title={detail}>{sentence(detail)}</p>
      {#if cause === 'camera_refused' && session.may('administer', site)}
        <a class="btn" href="/sites/{site}/cameras">{t.live.checkPassword}</a>
      {:else if sinceUs}
        <a class="btn" href={href('/timeline', { site, camera, at: Math.round(sinceUs - MINUTE) })}>
          {t.live.lastMinute}
        </a>
      {/if}
    </div>
  {:else if view.recorders.length > 1}
    <div class="set feeds" role="group" aria-label={t.live.pictureFrom}>
      {#each view.recorders as one}
        <button class="btn" aria-pressed={one === view.source?.recorder} onclick={() => (recorder = one)}>
          {t.live.recorders[one]}
        </button>
      {/each}
    </div>
  {/if}
  {#if alarm}
    <span class="alarm"><i class="dot"></i><span>{titleOf(alarm)}</span></span>
  {/if}
  <figcaption>
    <a href={href('/live', { site, camera })}><b>{fleet.name(site)}</b> {name}</a>
    {#if standIn}<span class="far">{t.player.lowerQuality(standIn)}</span>{/if}
    {#if view.source?.fallback}<span class="far">{t.live.fallbacks[view.source.fallback]}</span>{/if}
    {#if sound && view.isSoundUndecodable}<span class="far">{t.live.noSound}</span>{/if}
    {#if view.shownUs && !view.outage}<Time us={view.shownUs} {zone} />{/if}
  </figcaption>
</figure>
