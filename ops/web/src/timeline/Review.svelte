<!-- @component Up to nine cameras in step: pictures, controls, bars and gaps. -->
<script lang="ts">
  import { onMount } from 'svelte';
  import Refusal from '../components/Refusal.svelte';
  import { titleOf } from '../events/events';
  import { isOtherSource } from '../lib/bar';
  import { draft } from '../lib/case-draft.svelte';
  import { clock } from '../lib/clock.svelte';
  import { isShortcut } from '../lib/keys';
  import { Task } from '../lib/resource.svelte';
  import { session } from '../lib/session.svelte';
  import { DAY, formatClock, SECOND } from '../lib/time';
  import { DECODED_SPEED_MAX, isSkimming } from '../player/common/steer';
  import type { PictureState } from '../player/recorded-player';
  import { t } from '../texts';
  import { Activity } from './activity.svelte';
  import ClipTray from './ClipTray.svelte';
  import ClockNotes from './ClockNotes.svelte';
  import { nameOf, type Camera, type Coverage, type Moment } from './coverage.svelte';
  import { EventSteps } from './event-steps.svelte';
  import EventsBeside from './EventsBeside.svelte';
  import GapTable from './GapTable.svelte';
  import Key from './Key.svelte';
  import Navigation from './Navigation.svelte';
  import OtherDevices from './OtherDevices.svelte';
  import { stretchOf } from './marks';
  import Overview from './Overview.svelte';
  import Picture from './Picture.svelte';
  import Selection from './Selection.svelte';
  import type { Timeline } from './timeline.svelte';
  import Tracks from './Tracks.svelte';
  import Transport from './Transport.svelte';

  interface Props {
    timeline: Timeline;
    coverage: Coverage;
    zone: string;
    large: Camera;
    onpick: (camera: Camera) => void;
  }
  let { timeline, coverage, zone, large, onpick }: Props = $props();

  const TICK_MS = 80;
  /** While skimming, the small pictures change only at every so many ticks. */
  const SMALL_EVERY = 6;
  /** A step where there is no video. */
  const FRAME = SECOND / 25;
  /** Steps that wait for their turn, so that a key that is held down doesn't run on for long. */
  const STEPS_MAX = 10;
  const [CLIP_BEFORE, CLIP_AFTER] = [10 * SECOND, 20 * SECOND];
  const pictures = $state<(Picture | null)[]>([]);
  const search = new Task();
  const cameraOf = (id: string) => coverage.cameras.find(({ camera }) => camera === id) ?? large;
  const activity = $derived(
    new Activity(
      coverage.site,
      coverage.cameras.map(({ camera }) => camera),
      timeline.focus,
    ),
  );
  const steps = $derived(new EventSteps(timeline, activity, (event) => onpick(cameraOf(event.camera))));
  const unseen = $derived(activity.marks.loaded?.value.elsewhere);
  const mayExport = $derived(session.may('export', coverage.site));
  const hasAlarms = $derived(
    activity.marks.loaded?.value.cameras.some(({ marks }) => marks.some(({ alarm }) => alarm)),
  );
  let beside = $state<EventsBeside>();
  let framesToStep = 0;
  let sound = $state(false);
  let shown = $state<PictureState>();
  let notice = $state.raw<{ at: number; text: string }>();

  // Where both recorded, only the player knows whose picture it shows.
  const moment = $derived.by((): Moment => {
    const known = coverage.at(large.camera, timeline.at);
    if (known.standIn) return isOtherSource(shown) ? { state: shown, standIn: known.standIn } : known;
    if (shown === 'site') return { state: 'recorded' };
    return isOtherSource(shown) && shown !== known.state ? { state: shown } : known;
  });

  onMount(() => {
    let [lastMs, ticks] = [performance.now(), 0];
    const tick = () => {
      const elapsedMs = performance.now() - lastMs;
      lastMs += elapsedMs;
      if (document.hidden) timeline.playing = false;
      else coverage.follow(timeline, clock.nowUs());
      if (!coverage.bars.loaded) return;
      if (!document.hidden) void activity.marks.follow(timeline.view, clock.nowUs());
      if (!document.hidden) beside?.follow();
      steps.follow();
      const speed = timeline.advance(elapsedMs * 1000, shown === 'loading');
      const main = pictures[coverage.cameras.indexOf(large)];
      if (!isSkimming(speed) || ++ticks % SMALL_EVERY === 0)
        pictures.forEach((picture) => picture === main || picture?.follow(speed));
      shown = main?.follow(speed);
      if (timeline.playing) framesToStep = 0;
      if (framesToStep && shown !== 'loading') {
        const direction = framesToStep > 0 ? 1 : -1;
        framesToStep -= direction;
        timeline.seek(main?.step(direction) ?? timeline.at + direction * FRAME);
        shown = main?.follow(0);
      }
    };
    tick();
    const timer = setInterval(tick, TICK_MS);
    return () => clearInterval(timer);
  });

  async function goToGap(direction: 1 | -1) {
    const found = await coverage.findGap(timeline.at, direction);
    if (found) timeline.seek(found);
    else notice = { at: timeline.at, text: direction > 0 ? t.timeline.noLaterGap : t.timeline.noEarlierGap };
  }

  async function goToFootage() {
    const found = await coverage.findFootage(large.camera, timeline.at, clock.nowUs());
    if (found) timeline.seek(found);
    else notice = { at: timeline.at, text: t.timeline.noRecordingNearby };
  }

  function step(direction: 1 | -1) {
    timeline.playing = false;
    if (Math.abs(framesToStep + direction) <= STEPS_MAX) framesToStep += direction;
  }

  function addClip() {
    const { at, selection } = timeline;
    const [from_us, to_us] = selection?.length ? [selection.from, selection.to] : [at - CLIP_BEFORE, at + CLIP_AFTER];
    if (mayExport)
      draft.addClip(coverage.site, {
        camera: large.camera,
        from_us,
        to_us: Math.min(to_us, Math.round(clock.nowUs())),
      });
  }

  const KEYS: Record<string, ((shift?: boolean) => unknown) | undefined> = {
    ' ': () => timeline.toggle(timeline.playing ? timeline.direction : 1),
    b: () => timeline.toggle(-1),
    c: addClip,
    ArrowLeft: (shift) => timeline.seek(timeline.at - (shift ? 10 : 1) * SECOND),
    ArrowRight: (shift) => timeline.seek(timeline.at + (shift ? 10 : 1) * SECOND),
    ',': () => step(-1),
    '.': () => step(1),
    '+': () => timeline.zoom(0.5),
    '=': () => timeline.zoom(0.5),
    '-': () => timeline.zoom(2),
    '0': () => timeline.show(DAY),
    p: () => search.run(() => goToGap(-1)),
    n: () => search.run(() => goToGap(1)),
    a: () => steps.step(-1),
    d: () => steps.step(1),
    s: () => (timeline.skipsQuiet = !timeline.skipsQuiet),
    i: () => timeline.selectFromHere(),
    o: () => timeline.selectToHere(),
  };

  function onkeydown(event: KeyboardEvent) {
    if (!isShortcut(event) || (event.key === ' ' && (event.target as Element).closest('button'))) return;
    const camera = coverage.cameras[Number(event.key) - 1];
    const action = camera ? () => onpick(camera) : (KEYS[event.key] ?? KEYS[event.key.toLowerCase()]);
    if (action) event.preventDefault();
    action?.(event.shiftKey);
  }
</script>

<svelte:window {onkeydown} />

<div class="screen">
  <div class="views" role="group" aria-label={t.timeline.pictures} data-n={coverage.cameras.length}>
    {#each coverage.cameras as camera, index (camera)}
      {const big = $derived(camera === large)}
      <Picture
        {camera}
        {zone}
        {big}
        at={timeline.at}
        moment={coverage.at(camera.camera, timeline.at)}
        bind:sound
        isFast={timeline.playing && timeline.speed > DECODED_SPEED_MAX}
        onpick={() => onpick(camera)}
        onnearest={() => search.run(goToFootage)}
        bind:this={pictures[index]}
      />
    {/each}
  </div>
  {#if hasAlarms}<EventsBeside
      {coverage}
      {zone}
      at={timeline.at}
      onchoose={(event) => steps.goTo(event)}
      bind:this={beside}
    />{/if}
</div>
<Transport
  {timeline}
  {moment}
  {zone}
  clips={mayExport ? draft.of(coverage.site).clips.length : undefined}
  onkey={(key) => KEYS[key]?.()}
/>
<Tracks {timeline} {coverage} {activity} {zone} {large} {onpick} />
{#if timeline.view.length < DAY}<Overview {timeline} {coverage} />{/if}
<Navigation {timeline} onkey={(key) => KEYS[key]?.()} />
<Key {coverage} />
<OtherDevices {coverage} {zone} view={timeline.view} />
<ClockNotes {coverage} {timeline} {zone} />
<Refusal error={coverage.bars.error ?? search.error ?? steps.task.error ?? activity.marks.error} />
{#if notice?.at === timeline.at}<p class="soft small" role="status">{notice.text}</p>{/if}
{#if steps.notice?.at === timeline.at}
  <p class="soft small" role="status">{steps.notice.text}</p>
{:else if steps.event && stretchOf(steps.event).includes(timeline.at)}
  {const { camera, start_us, text } = $derived(steps.event)}
  <p class="soft small" role="status">
    <b>{titleOf(steps.event)}</b> · {nameOf(cameraOf(camera))} · {formatClock(start_us, zone)}{text ? ` · ${text}` : ''}
  </p>
{/if}
{#if unseen}<p class="soft small">{t.events.unseen(unseen)}</p>{/if}
{#if timeline.selection?.length}
  <Selection
    camera={large.camera}
    {coverage}
    {zone}
    range={timeline.selection}
    onclear={() => (timeline.selection = undefined)}
  />
{/if}
{#if mayExport}<ClipTray site={coverage.site} {zone} />{/if}
<GapTable {coverage} {zone} view={timeline.view} onseek={(at) => timeline.seek(at)} />
