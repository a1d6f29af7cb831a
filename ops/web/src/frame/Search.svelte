<script lang="ts">
  import Icon from '../components/Icon.svelte';
  import { listCameras } from '../lib/api';
  import { fleet } from '../lib/fleet.svelte';
  import { isShortcut } from '../lib/keys';
  import { href } from '../lib/links';
  import { matcher } from '../lib/matching';
  import { Resource } from '../lib/resource.svelte';
  import { router } from '../lib/router.svelte';
  import { t } from '../texts';

  const RESULTS_MAX = 10;

  let input: HTMLInputElement;
  let text = $state('');
  let hasFocus = $state(false);
  let selected = $state(0);
  const cameras = new Resource(() => (hasFocus ? listCameras() : undefined));
  const isOpen = $derived(hasFocus && text.trim() !== '');

  const results = $derived.by(() => {
    if (!isOpen) return [];
    const matches = matcher(text);
    const sites = new Set([...(fleet.sites ?? []).map(({ site }) => site), ...fleet.unjoined]);
    const all = [
      ...[...sites].map((site) => ({ name: fleet.name(site), place: site, to: `/sites/${site}` })),
      ...(cameras.value ?? []).map(({ site, camera, name }) => ({
        name: name || camera,
        place: `${fleet.name(site)} · ${camera}`,
        to: href('/timeline', { site, camera }),
      })),
    ];
    return all.filter(({ name, place }) => matches(`${name} ${place}`)).slice(0, RESULTS_MAX);
  });

  function leave(to?: string) {
    if (to) router.go(to);
    text = '';
    input.blur();
  }

  function onkeydown(event: KeyboardEvent) {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (step) selected = Math.max(0, Math.min(results.length - 1, selected + step));
    else if (event.key === 'Enter' && results[selected]) leave(results[selected].to);
    else if (event.key === 'Escape') leave();
    else return;
    event.preventDefault();
  }

  function focusOnSlash(event: KeyboardEvent) {
    if (event.key !== '/' || !isShortcut(event)) return;
    event.preventDefault();
    input.focus();
  }
</script>

<svelte:window onkeydown={focusOnSlash} />

<search class="find">
  <Icon name="search" />
  <input
    type="text"
    role="combobox"
    autocomplete="off"
    placeholder={t.frame.find}
    aria-label={t.frame.find}
    aria-controls="found"
    aria-expanded={isOpen}
    aria-activedescendant={results[selected] ? `found-${selected}` : undefined}
    bind:this={input}
    bind:value={text}
    bind:focused={hasFocus}
    oninput={() => (selected = 0)}
    {onkeydown}
  />
  <kbd aria-hidden="true">/</kbd>
  <ul id="found" class="menu" role="listbox" aria-label={t.frame.find} hidden={!isOpen}>
    {#each results as result, index}
      <li id="found-{index}" role="option" aria-selected={index === selected} onmousedown={() => leave(result.to)}>
        {result.name} <small class="soft">{result.place}</small>
      </li>
    {:else}
      <li role="option" aria-selected="false" aria-disabled="true">
        {cameras.error?.message ?? (cameras.value ? t.common.noMatch : t.common.loading)}
      </li>
    {/each}
  </ul>
</search>
