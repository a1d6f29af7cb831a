<!-- @component The buttons on an enlarged picture, live or recorded. It also lets the picture around it be zoomed. -->
<script lang="ts">
  import IconButton from '../components/IconButton.svelte';
  import Refusal from '../components/Refusal.svelte';
  import { api, ok, type Schemas } from '../lib/api';
  import { draft } from '../lib/case-draft.svelte';
  import { fleet } from '../lib/fleet.svelte';
  import { Task } from '../lib/resource.svelte';
  import { session } from '../lib/session.svelte';
  import { formatOffset, formatTime, toDay } from '../lib/time';
  import { t } from '../texts';
  import { nameOfStill, saveFile, stillWithBand } from './common/still';
  import { fillScreen, Zoom } from './common/zoom';

  interface Props {
    of: Schemas['Camera'];
    /** The frame on the screen. Without `original`, the video shows a smaller stream or a conversion. */
    shown: () => { atUs: number; stream?: string; original?: HTMLVideoElement; readyInMs?: number } | undefined;
    sound: boolean;
  }
  let { of, shown, sound = $bindable() }: Props = $props();

  const saving = new Task();
  let zoom: Zoom;

  function zoomParent(tools: HTMLElement) {
    zoom = new Zoom(tools.parentElement!);
    return () => zoom.close();
  }

  async function save() {
    const [frame, { site, camera }, zone] = [shown(), of, fleet.zone(of.site)];
    if (!frame) throw new Error(t.player.noFrame);
    const at_us = Math.round(frame.atUs);
    const lines = [
      `${fleet.name(site)}, ${of.name || camera}`,
      `${toDay(at_us, zone)} ${formatTime(at_us, zone, 'millis')} ${formatOffset(at_us, zone)}`,
    ];
    const own = frame.original && (await stillWithBand(frame.original, lines));
    if (frame.readyInMs) await new Promise((resolve) => setTimeout(resolve, frame.readyInMs));
    const params = { path: { site, camera }, query: { stream: frame.stream } };
    const body = { at_us, has_picture: !!own };
    const decoded = await ok(api.POST('/sites/{site}/cameras/{camera}/stills', { params, body, parseAs: 'blob' }));
    saveFile(nameOfStill(lines), own ?? (await stillWithBand(await createImageBitmap(decoded), lines)));
    draft.addStill(site, { camera, at_us });
  }
</script>

<div class="picture-tools" {@attach zoomParent}>
  {#if saving.error?.outOfSight}<Refusal error={saving.error} />
  {:else if saving.error}<p role="alert">{saving.error.message}</p>{/if}
  <IconButton icon="sound" label={t.timeline.sound} pressed={sound} onclick={() => (sound = !sound)} />
  <IconButton icon="search" label={t.player.zoom} onclick={() => zoom.step()} />
  {#if session.may('export', of.site)}<IconButton
      icon="still"
      label={t.player.save}
      onclick={() => saving.run(save)}
    />{/if}
  <IconButton icon="full" label={t.player.fill} onclick={() => fillScreen(document.querySelector('main')!)} />
</div>
