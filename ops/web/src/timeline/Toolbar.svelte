<script lang="ts">
  import type { Snippet } from 'svelte';
  import Dialog from '../components/Dialog.svelte';
  import { clock } from '../lib/clock.svelte';
  import { isShortcut } from '../lib/keys';
  import { href } from '../lib/links';
  import { router } from '../lib/router.svelte';
  import { toInput } from '../lib/time';
  import { readInstant } from '../lib/typed';
  import SiteOptions from '../player/SiteOptions.svelte';
  import { t } from '../texts';
  import type { Timeline } from './timeline.svelte';

  let { site, timeline, zone, children }: { site: string; timeline: Timeline; zone: string; children: Snippet } =
    $props();

  let field: HTMLInputElement;
  let showsKeys = $state(false);
  let editing = false;
  let playheadDay = '';
  let day = $state('');
  let time = $state('');

  $effect(() => {
    const shown = toInput(timeline.at, zone);
    if (!editing) show(shown);
  });

  function show(input: string) {
    [playheadDay, time] = input.split('T');
    day = playheadDay;
  }

  function onsubmit(event: SubmitEvent) {
    event.preventDefault();
    const { value, problem } = readInstant(time, { zone, nowUs: clock.nowUs(), day, isDayChosen: day !== playheadDay });
    field.setCustomValidity(problem ?? '');
    if (!value) return void field.reportValidity();
    timeline.seek(value);
    show(toInput(timeline.at, zone));
    document.querySelector<HTMLElement>('.axis')?.focus({ preventScroll: true });
  }

  function onkeydown(event: KeyboardEvent) {
    if (!isShortcut(event) || !['g', 'G', '?'].includes(event.key)) return;
    event.preventDefault();
    if (event.key === '?') showsKeys = true;
    else field.select();
  }
</script>

<svelte:window {onkeydown} />

<div class="row wide">
  <select
    class="which"
    aria-label={t.timeline.site}
    value={site}
    onchange={(event) => router.go(href('/timeline', { site: event.currentTarget.value, at: timeline.at }))}
  >
    <SiteOptions />
  </select>
  <form
    class="row"
    {onsubmit}
    oninput={() => field.setCustomValidity('')}
    onfocusin={() => (editing = true)}
    onfocusout={() => (editing = false)}
  >
    <input type="date" required aria-label={t.timeline.date} bind:value={day} />
    <input type="text" required size="8" aria-label={t.timeline.time} bind:value={time} bind:this={field} />
    <button class="btn">{t.timeline.go}</button>
  </form>
  {@render children()}
  <button class="btn quiet far keyboard" onclick={() => (showsKeys = true)}>{t.timeline.keysTitle} <kbd>?</kbd></button>
</div>

{#if showsKeys}
  <Dialog title={t.timeline.keysTitle} onclose={() => (showsKeys = false)}>
    <div class="keys">
      {#each [...t.timeline.keys, ...t.events.keys] as [action, ...keys]}
        <div>
          <span>{action}</span>{#each keys as key}<kbd>{key}</kbd>{/each}
        </div>
      {/each}
    </div>
    <div><button class="btn" onclick={() => (showsKeys = false)}>{t.common.close}</button></div>
  </Dialog>
{/if}
