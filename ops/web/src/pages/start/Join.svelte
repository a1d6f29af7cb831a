<script lang="ts">
  import Confirm from '../../components/Confirm.svelte';
  import Head from '../../components/Head.svelte';
  import { api, ok } from '../../lib/api';
  import { fleet } from '../../lib/fleet.svelte';
  import { Resource } from '../../lib/resource.svelte';
  import { formatInstant } from '../../lib/time';
  import { t } from '../../texts';
  import type { Invitation } from './invitation';
  import InviteForm from './InviteForm.svelte';
  import JoinCommand from './JoinCommand.svelte';

  let invitation = $state.raw<Invitation>();
  const tokens = new Resource(() => ok(api.GET('/join-tokens')), { everyMs: 3000 });
  const open = $derived(tokens.value?.tokens.filter(({ kind, state }) => kind === 'site' && state === 'open') ?? []);
  const progress = $derived(tokens.value?.tokens.findLast(({ name }) => name === invitation?.name)?.state ?? 'open');
  const isConnected = $derived(progress === 'used' && fleet.get(invitation?.name ?? '') !== undefined);

  async function oninvited(created: Invitation) {
    await tokens.reload();
    invitation = created;
  }

  async function withdraw(name: string) {
    await ok(api.DELETE('/join-tokens/{name}', { params: { path: { name } } }));
    await tokens.reload();
  }
</script>

<main id="main" class="stage">
  {#if !invitation}
    <Head title={fleet.sites?.length || fleet.unjoined.size ? t.join.title : t.join.first}>
      <p>{t.join.text} <a href="/import">{t.rollout.orImport}</a>.</p>
    </Head>
    <InviteForm {oninvited} />
    {#if open.length}
      <section>
        <h2>{t.join.open}</h2>
        <table class="list">
          <tbody>
            {#each open as { name, expires_us } (name)}
              <tr>
                <td><b>{fleet.name(name)}</b></td>
                <td class="soft">{t.join.validUntil(formatInstant(expires_us, fleet.zone()))}</td>
                <td class="buttons">
                  <Confirm
                    label={t.join.withdraw}
                    title={t.join.withdrawOf(fleet.name(name))}
                    text={t.join.withdrawText}
                    run={() => withdraw(name)}
                  />
                </td>
              </tr>
            {/each}
          </tbody>
        </table>
      </section>
    {/if}
  {:else if isConnected}
    <div role="status"><Head title={t.join.joined(fleet.name(invitation.name))}><p>{t.join.joinedText}</p></Head></div>
    <a class="btn primary" href="/sites/{invitation.name}/cameras">{t.cameras.add}</a>
  {:else}
    <Head title={t.join.run(fleet.name(invitation.name))}><p>{t.join.runText}</p></Head>
    <JoinCommand {invitation} {progress} />
  {/if}
</main>
