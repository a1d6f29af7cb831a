<!-- @component What the hub sets for a site, and what the site has made of it. -->
<script lang="ts">
  import Loaded from '../../components/Loaded.svelte';
  import Prose from '../../components/Prose.svelte';
  import { api, ok } from '../../lib/api';
  import { fleet } from '../../lib/fleet.svelte';
  import { Resource } from '../../lib/resource.svelte';
  import { session } from '../../lib/session.svelte';
  import { formatInstant } from '../../lib/time';
  import { t } from '../../texts';
  import { describe, KEYS, toForm } from './settings';
  import SettingsDialog from './SettingsDialog.svelte';

  let { site }: { site: string } = $props();

  const view = new Resource(() => ok(api.GET('/sites/{site}/settings', { params: { path: { site } } })), {
    everyMs: 5000,
  });
  let isOpen = $state(false);
  let done = $state('');

  function close(message = '') {
    [isOpen, done] = [false, message];
    void view.reload();
  }
</script>

<section class="settings stack">
  <div class="row">
    <h2>{t.settings.title}</h2>
    {#if view.value && session.may('administer', site)}
      <button class="btn quiet far" onclick={() => (isOpen = true)}>{t.settings.change}</button>
    {/if}
  </div>
  {#if done}<p class="small" role="status"><Prose text={done} /></p>{/if}
  <Loaded of={view}>
    {#snippet children({ own, combined, applied, profiles, delivery })}
      {const all = $derived(toForm(combined))}
      {const ownForm = $derived(toForm(own))}
      {const keys = $derived(KEYS.filter((key) => describe(all, key)))}
      {const cameras = $derived(Object.keys(combined.site?.cameras ?? {}).length)}
      <p class={['small', delivery.state === 'rejected' ? 'bad' : 'soft']}>
        {#if !keys.length && !cameras && delivery.state === 'applied'}{t.settings.nothingSet}{:else}
          {t.settings.delivery[delivery.state]}
          <Prose text={delivery.detail} />
        {/if}
        {#if profiles.length}{t.settings.profiles(profiles)}{/if}
        {#if cameras}{t.settings.ofCameras(cameras)}{/if}
      </p>
      {#if keys.length}
        <table class="list">
          <thead><tr><th>{t.settings.setting}</th><th>{t.settings.value}</th><th>{t.settings.source}</th></tr></thead>
          <tbody>
            {#each keys as key (key)}
              {const exception = $derived(delivery.exceptions.find((exception) => exception.key === key))}
              {const setting = $derived(applied?.find((one) => one.key === key && !one.camera))}
              <tr>
                <td><b>{t.settings.names[key]}</b></td>
                <td>
                  {describe(all, key)}
                  {#if exception}<small>{t.settings.exceptions[exception.reason]}</small>
                  {:else if setting?.due_us}
                    <small>
                      {t.settings.exceptions.delayed}. {t.settings.due(formatInstant(setting.due_us, fleet.zone(site)))}
                    </small>
                  {/if}
                </td>
                <td class="soft" data-label={t.settings.source}>
                  {t.settings.setBy(setting, !!describe(ownForm, key))}
                </td>
              </tr>
            {/each}
          </tbody>
        </table>
      {/if}
      {#if delivery.exceptions.length}
        <ul class="notices">
          {#each delivery.exceptions as { reason, message, due_us }, index (index)}
            <li>
              <b>{t.settings.exceptions[reason]}.</b>
              <Prose text={message} />
              {#if due_us}{t.settings.due(formatInstant(due_us, fleet.zone(site)))}{/if}
            </li>
          {/each}
        </ul>
      {/if}
    {/snippet}
  </Loaded>
</section>

{#if isOpen && view.value}<SettingsDialog {site} view={view.value} onclose={close} />{/if}
