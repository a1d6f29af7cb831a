<!-- @component One camera at the playhead, in the best stream that is here. If the browser can't decode that:
  its other streams, then a conversion, and still pictures while the server can't convert it. -->
<script lang="ts">
  import OutOfSight from '../components/OutOfSight.svelte';
  import Time from '../components/Time.svelte';
  import { cameraUrl, sentence } from '../lib/api';
  import { isAtSite, isFramed, isOtherSource, isPlayable } from '../lib/bar';
  import { fetchAt, fetchMainStream, mayFetch } from '../lib/fetches.svelte';
  import { href } from '../lib/links';
  import { momentOf, sight } from '../lib/sight.svelte';
  import { MINUTE, SECOND } from '../lib/time';
  import FetchOffer from '../player/FetchOffer.svelte';
  import PictureTools from '../player/PictureTools.svelte';
  import { RecordedPlayer, type PictureState } from '../player/recorded-player';
  import Still from '../player/Still.svelte';
  import { t } from '../texts';
  import { describe, nameOf, type Camera, type Moment } from './coverage.svelte';

  interface Props {
    camera: Camera;
    at: number;
    moment: Moment;
    zone: string;
    big: boolean;
    sound: boolean;
    /** Only keyframes are needed. */
    isFast: boolean;
    onpick: () => void;
    onnearest: () => void;
  }
  let { camera, at, moment, zone, big, sound = $bindable(), isFast, onpick, onnearest }: Props = $props();

  const STAND_IN_PAUSE = 5 * MINUTE;
  const FETCHED_BEFORE = 10 * SECOND;
  const FETCHED_AFTER = 20 * SECOND;
  /** A video begins at a keyframe, which may be this far from where the user's right begins. */
  const KEYFRAME_WITHIN = MINUTE;
  const FRAGMENT_MAX = 10 * SECOND;
  let player: RecordedPlayer | undefined;
  let shown = $state<PictureState>('loading');
  /** Streams that this browser can't decode. */
  let undecodable = $state.raw<string[]>([]);
  /** When another stream was recorded, but not the one that stands in for it: a standby records only one. */
  let standInLacks = $state(-Infinity);
  /** Set if this browser can't decode the conversion to H.264 either. */
  let isNeverConverted = $state(false);
  let refusal = $state<string>();
  let stills = $state(false);
  const streams = $derived(
    camera.streams.map(({ stream }) => stream).sort((a, b) => +(b === 'main') - +(a === 'main')),
  );
  const decodable = $derived(
    Math.abs(at - standInLacks) < STAND_IN_PAUSE ? undefined : streams.find((one) => !undecodable.includes(one)),
  );
  const stream = $derived<string | undefined>(
    moment.standIn ?? moment.gap?.recorded_instead ?? decodable ?? streams[0],
  );
  const h264 = $derived(stream && undecodable.includes(stream) ? 1 : undefined);
  const isRecorded = $derived(isPlayable(moment.state) || !!moment.standIn || !!moment.isMisdated);
  const isForbidden = $derived(!!sight.limitOn(momentOf(camera, at)));
  const isNearLimit = $derived(
    !!sight.limitOn({ ...momentOf(camera, at), from: at - KEYFRAME_WITHIN, to: at + FRAGMENT_MAX }),
  );
  const fetch = $derived(fetchAt(camera, at));
  // The hub learns of a segment that isn't sent live only when it ends.
  const canBeFetched = $derived(
    isAtSite(moment.state) || (!!moment.standIn && moment.state === 'unknown' && shown === 'site'),
  );
  const source = $derived(shown === 'loading' ? moment.state : shown);
  const empty = $derived(shown === 'absent' || shown === 'failed' || shown === 'undecodable' || (!!refusal && !stills));
  const mute = $derived(sound && big && !isFast ? undefined : 1);
  const keyframes = $derived(isFast ? 1 : undefined);
  let video = $state<HTMLVideoElement>();
  const url = (rest: string) => cameraUrl(camera.site, camera.camera, rest);

  export function follow(speed: number): PictureState {
    // Asking would only be refused.
    if (isForbidden || (moment.state === 'elsewhere' && !moment.standIn) || moment.state === 'locked') {
      player?.close();
      refusal = undefined;
      stills &&= !isForbidden;
      return (shown = 'absent');
    }
    const ofStill = isRecorded ? (isOtherSource(moment.state) ? moment.state : 'site') : 'absent';
    if (player) player.isFilling = !!fetch && isRecorded;
    const ofVideo = player?.follow(at, speed, isRecorded || moment.state === 'unknown');
    refusal = isRecorded && (ofVideo === 'loading' || ofVideo === 'failed') ? player?.refusal : undefined;
    stills = !ofVideo || (!!h264 && !!refusal) || (isNearLimit && isRecorded && ofVideo === 'absent');
    shown = ofVideo && !stills ? ofVideo : ofStill;
    if (isRecorded && stream && ofVideo === 'undecodable') {
      if (h264) isNeverConverted = true;
      else [undecodable, shown] = [[...undecodable, stream], 'loading'];
    }
    if (isRecorded && shown === 'absent' && stream === decodable && stream !== streams[0]) standInLacks = at;
    return shown;
  }

  /** The time of the next frame, if there is a video that has one. */
  export const step = (direction: 1 | -1) => (stills ? undefined : player?.step(at, direction));

  function frame() {
    const [atUs, best] = [player?.shownUs, moment.standIn ?? moment.gap?.recorded_instead ?? streams[0]];
    const isOriginal = atUs && !h264 && stream === best;
    return empty ? undefined : { atUs: atUs ?? at, stream: best, original: isOriginal ? video : undefined };
  }

  $effect(() => {
    if (big) player?.hurry();
  });

  function play(video: HTMLVideoElement) {
    player = new RecordedPlayer(video, url('hls.m3u8'), { stream, mute, h264, keyframes });
    return () => {
      player?.close();
      player = undefined;
    };
  }
</script>

<!-- The buttons beside the bars and the keys 1 to 9 do the same as a click. -->
<!-- svelte-ignore a11y_click_events_have_key_events, a11y_no_noninteractive_element_interactions -->
<figure
  class={['picture', { big, empty, standby: isFramed(source), card: source === 'card' }]}
  aria-label={nameOf(camera)}
  aria-busy={shown === 'loading'}
  onclick={onpick}
>
  {#if stream && !(h264 && isNeverConverted)}
    <video hidden={stills} muted={!!mute} bind:this={video} playsinline aria-hidden="true" {@attach play}></video>
  {/if}
  {#if stills && isRecorded}
    <Still url={href(url('still'), { at, stream, width: big ? 1280 : 480 })} />
  {/if}
  {#if isOtherSource(source)}<span class="mark">
      {t.sources.marks[source]}{source === 'card' && moment.timeErrorUs
        ? `, ${t.sources.within(moment.timeErrorUs)}`
        : ''}
    </span>{/if}
  {#if moment.isMisdated && !empty}<span class="mark misdated">{t.timeline.clock.corrected}</span>{/if}
  {#if stills && refusal}<p class="why">{t.timeline.notConverted} {sentence(refusal)}</p>{/if}
  {#if isForbidden}
    <div class="none">
      <b>{t.sight.title}</b>
      {#if big}<OutOfSight footage={momentOf(camera, at)} />{/if}
    </div>
  {:else if empty}
    <div class="none">
      <b>{moment.state === 'missing' && !isRecorded ? t.timeline.notRecorded : t.live.noPicture}</b>
      {#if !refusal}<span>{isRecorded ? t.timeline.notLoaded : describe(moment)}</span>{/if}
      {#if refusal}<span>{sentence(refusal).replaceAll('`', '')}</span>{/if}
      {#if big && !isRecorded}<button class="btn" onclick={onnearest}>{t.timeline.nearestRecording}</button>{/if}
    </div>
  {/if}
  {#if big && !isForbidden}<PictureTools of={camera} shown={frame} bind:sound />{/if}
  {#if big && !isForbidden && canBeFetched && mayFetch(camera)}
    <FetchOffer
      label={moment.standIn ? t.player.fetchFull : t.player.fetchMoment}
      title={t.player.fetchHint}
      {fetch}
      start={() => fetchMainStream(camera, at - FETCHED_BEFORE, at + FETCHED_AFTER)}
    />
  {/if}
  <figcaption>
    <span>{nameOf(camera)}</span>
    {#if moment.standIn}<span class="far">{big ? t.player.lowerQuality(moment.standIn) : moment.standIn}</span>{/if}
    {#if h264}<span class="far">{stills ? t.timeline.stills : t.live.fallbacks.transcoded}</span>
    {:else if !moment.standIn && stream && stream !== streams[0]}<span class="far">
        {t.timeline.otherStream(stream)}
      </span>{/if}
    <Time us={at} {zone} />
  </figcaption>
</figure>
