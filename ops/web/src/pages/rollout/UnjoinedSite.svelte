<!-- @component The page of a site that is described, until its recorder connects. -->
<script lang="ts">
  import Loaded from '../../components/Loaded.svelte';
  import { api, ok } from '../../lib/api';
  import { fleet } from '../../lib/fleet.svelte';
  import { Resource } from '../../lib/resource.svelte';
  import { session } from '../../lib/session.svelte';
  import { t } from '../../texts';
  import Settings from '../site/Settings.svelte';
  import InviteForm from '../start/InviteForm.svelte';
  import JoinCommand from '../start/JoinCommand.svelte';
  import type { Invitation } from '../start/invitation';
  import NextStep from './NextStep.svelte';

  let { site }: { site: string } = $props();

  const params = $derived({ path: { site } });
  const step = $derived(fleet.nextSteps.get(site)?.step);
  const mayInvite = $derived(session.may('administer'));
  const settings = new Resource(() => ok(api.GET('/sites/{site}/settings', { params })));
  const allowed = new Resource(() => (mayInvite ? ok(api.GET('/camera-networks/{site}', { params })) : undefined));
  const cameras = $derived(Object.entries(settings.value?.planned_cameras ?? {}));
  let invitation = $state.raw<Invitation>();

  function oninvited(created: Invitation) {
    invitation = created;
    void fleet.reload();
  }
</script>

<main id="main">
  <div class="head">
    <div>
      <div class="trail"><a href="/">{t.sites.title}</a> / {site}</div>
      <div class="title">
        <h1>{fleet.name(site)}</h1>
        <span class="state unknown">{t.rollout.notJoined}</span>
      </div>
    </div>
  </div>
  <NextStep {site} />
  <div class="split">
    <div class="parts">
      <section class="stack joining">
        <h2>{invitation ? t.join.run(fleet.name(site)) : t.rollout.command}</h2>
        {#if !mayInvite}
          <p class="soft">{t.rollout.needsAdministrator}</p>
        {:else if invitation}
          <p class="soft">{t.join.runText}</p>
          <JoinCommand {invitation} progress={step === 'connect' ? 'used' : 'open'} />
        {:else}
          {#if step !== 'invite'}<p class="soft">{t.rollout.replaces}</p>{/if}
          <Loaded of={allowed}>
            {#snippet children({ networks })}
              <InviteForm {site} allowed={networks} again={step !== 'invite'} {oninvited} />
            {/snippet}
          </Loaded>
        {/if}
      </section>
      <Settings {site} />
    </div>
    <section class="stack">
      <Loaded of={settings}>
        <h2>{t.units.cameras(cameras.length)}</h2>
        {#if cameras.length}<p class="soft small">{t.rollout.camerasText}</p>{/if}
        <ul class="notices">
          {#each cameras as [id, name] (id)}<li><b>{name || id}</b> <span class="weak">{id}</span></li>{/each}
        </ul>
      </Loaded>
    </section>
  </div>
</main>
