<!-- @component The axis scrubs. On a bar, a click seeks, the mouse selects and a finger pans. The wheel zooms. -->
<script lang="ts">
  import { LEAD } from '../events/events';
  import { cameraUrl } from '../lib/api';
  import { isFramed, isPlayable } from '../lib/bar';
  import { href } from '../lib/links';
  import { formatClock, formatInstant } from '../lib/time';
  import { momentOf, sight } from '../lib/sight.svelte';
  import Still from '../player/Still.svelte';
  import { t } from '../texts';
  import type { Activity } from './activity.svelte';
  import { describe, nameOf, type Camera, type Coverage } from './coverage.svelte';
  import { drag, shareAt } from './drag';
  import MarkDetails from './MarkDetails.svelte';
  import { markNear } from './marks';
  import { clamp, TimeRange } from './range';
  import { ticks } from './ticks';
  import type { Timeline } from './timeline.svelte';
  import Track from './Track.svelte';

  interface Props {
    timeline: Timeline;
    coverage: Coverage;
    activity: Activity;
    zone: string;
    large: Camera;
    onpick: (camera: Camera) => void;
  }
  let { timeline, coverage, activity, zone, large, onpick }: Props = $props();

  /** How far a pointer may miss a mark. */
  const REACH_PX = { mouse: 4, finger: 12 };

  let axis: HTMLElement;
  let width = $state(0);
  let peek = $state.raw<{ camera: Camera; at: number }>();
  const { view, selection } = $derived(timeline);
  const loaded = $derived(coverage.bars.loaded);
  const timeAt = (event: MouseEvent) => Math.round(view.timeAt(shareAt(event, axis)));
  const share = (at: number) => clamp(view.shareOf(at), 0, 1);

  const lengthOf = (pixels: number) => (pixels / width) * view.length;

  /** A mark that is too narrow to point into stands for its beginning. */
  function aim(camera: Camera, at: number, reachPx: number) {
    const reach = lengthOf(reachPx);
    const mark = markNear(activity.marksOf(camera.camera), at, reach);
    const isNarrow = mark && mark.to_us - mark.from_us < 2 * reach;
    return { mark, reach, isNarrow, at: isNarrow ? mark.from_us : at };
  }

  function click(camera: Camera, down: PointerEvent) {
    const { mark, isNarrow, at } = aim(
      camera,
      timeAt(down),
      REACH_PX[down.pointerType === 'mouse' ? 'mouse' : 'finger'],
    );
    timeline.seek(isNarrow ? at - LEAD : at);
    if (mark) onpick(camera);
  }

  function scrub(down: PointerEvent) {
    timeline.seek(timeAt(down));
    drag(down, (event) => timeline.seek(timeAt(event)));
  }

  function press(down: PointerEvent, camera: Camera) {
    const [start, before] = [timeAt(down), view];
    const pan = (event: PointerEvent) =>
      timeline.look(before.moved(((down.clientX - event.clientX) / width) * before.length));
    const select = (event: PointerEvent) => (timeline.selection = new TimeRange(start, timeAt(event)));
    drag(down, down.pointerType === 'mouse' ? select : pan, () => click(camera, down));
  }

  function hover(event: PointerEvent, camera: Camera) {
    peek = event.pointerType === 'mouse' && !event.buttons ? { camera, at: timeAt(event) } : undefined;
  }

  function onwheel(event: WheelEvent) {
    event.preventDefault();
    peek = undefined;
    const { deltaX, deltaY, shiftKey } = event;
    if (shiftKey || Math.abs(deltaX) > Math.abs(deltaY))
      timeline.look(view.moved(((deltaX || deltaY) / width) * view.length));
    else timeline.zoom(Math.exp(deltaY / 400), timeAt(event));
  }
</script>

<div class="tracks" {onwheel}>
  <div
    class="axis"
    role="slider"
    tabindex="0"
    aria-label={t.timeline.playhead}
    aria-valuemin={view.from}
    aria-valuemax={view.to}
    aria-valuenow={timeline.at}
    aria-valuetext={formatInstant(timeline.at, zone)}
    onpointerdown={scrub}
    bind:this={axis}
    bind:clientWidth={width}
  >
    {#each ticks(view, width, zone) as { at, label } (at)}
      <span style:left="{share(at) * 100}%" hidden={Math.abs(share(at) - 0.5) * width > width / 2 - 26}>{label}</span>
    {/each}
  </div>
  {#each coverage.cameras as camera, index (camera)}
    <button class="pick" aria-pressed={camera === large} onclick={() => onpick(camera)}>
      <kbd aria-hidden="true">{index + 1}</kbd><span>{nameOf(camera)}</span>
    </button>
    <div
      class="lane"
      role="presentation"
      onpointerdown={(down) => press(down, camera)}
      onpointermove={(event) => hover(event, camera)}
      onpointerleave={() => (peek = undefined)}
    >
      <Track
        {view}
        loaded={loaded?.range}
        spans={loaded?.value.get(camera.camera)}
        marks={activity.marksOf(camera.camera)}
        amounts={activity.amountsOf(camera.camera)}
      />
    </div>
  {/each}
  <div class="over">
    {#if selection?.overlap(view)}<div
        class="range"
        style:--a={share(selection.from)}
        style:--b={share(selection.to)}
      ></div>{/if}
    {#if peek}<div class="pointer-line" style:--a={share(peek.at)}></div>{/if}
    <div class="head-line" style:--a={view.shareOf(timeline.at)}></div>
  </div>
  {#if peek}
    {const { camera } = $derived(peek)}
    {const { mark, reach, isNarrow, at } = $derived(aim(camera, peek.at, REACH_PX.mouse))}
    {const moment = $derived(coverage.at(camera.camera, at))}
    <div class="peek" style:left="calc(var(--names) + {clamp(share(at) * width, 0, width - 110)}px)">
      {#if (isPlayable(moment.state) || moment.standIn) && !sight.limitOn(momentOf(camera, at))}
        <div class={['picture', { standby: isFramed(moment.state) }]}>
          {#key camera}<Still
              url={href(cameraUrl(camera.site, camera.camera, 'still'), { at, width: 320, other_streams: 1 })}
            />{/key}
        </div>
      {/if}
      <p><b>{formatClock(at, zone)}</b> {nameOf(camera)}<br />{describe(moment)}</p>
      {#if mark}
        {const [fromUs, toUs] = $derived(isNarrow ? [mark.from_us, mark.to_us] : [at - reach, at + reach])}
        {#key `${camera.camera} ${mark.from_us}`}<MarkDetails {camera} {fromUs} {toUs} alarm={mark.alarm} />{/key}
      {/if}
    </div>
  {/if}
</div>
