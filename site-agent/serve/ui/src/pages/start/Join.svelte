<script lang="ts">
  import Confirm from '../../components/Confirm.svelte';
  import Copyable from '../../components/Copyable.svelte';
  import Field from '../../components/Field.svelte';
  import Form from '../../components/Form.svelte';
  import Head from '../../components/Head.svelte';
  import Icon from '../../components/Icon.svelte';
  import Prose from '../../components/Prose.svelte';
  import { api, ok } from '../../lib/api';
  import { fleet } from '../../lib/fleet.svelte';
  import { Resource } from '../../lib/resource.svelte';
  import { formatInstant } from '../../lib/time';
  import { SITE_PORT, splitAddresses, splitHosts } from '../../lib/typed';
  import { t } from '../../texts';

  let site = $state('');
  let networks = $state('');
  let address = $state('');
  const hosts = $derived(splitHosts(address, SITE_PORT));
  const urls = $derived(hosts.map((host) => `https://${host.includes(':') ? `[${host}]` : host}:${SITE_PORT}`));
  let invitation = $state.raw<{ name: string; command: string; expires_us: number; message: string }>();
  const tokens = new Resource(() => ok(api.GET('/join-tokens')), { everyMs: 3000 });
  const open = $derived(tokens.value?.tokens.filter(({ kind, state }) => kind === 'site' && state === 'open') ?? []);
  const progress = $derived(tokens.value?.tokens.findLast(({ name }) => name === invitation?.name)?.state ?? 'open');
  const isConnected = $derived(progress === 'used' && fleet.get(invitation?.name ?? '') !== undefined);

  async function invite() {
    const body = { site: site.trim(), camera_networks: splitAddresses(networks), https_names: hosts };
    const created = await ok(api.POST('/join-tokens', { body }));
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
    <Head title={fleet.sites?.length ? t.join.title : t.join.first}><p>{t.join.text}</p></Head>
    <Form label={t.join.invite} submit={invite}>
      <Field label={t.join.id} hint={t.join.idHint} placeholder="shop-1" required bind:value={site} />
      <Field label={t.join.networks} hint={t.join.networksHint} placeholder="10.7.1.0/24" bind:value={networks} />
      <Field label={t.join.address} hint={t.join.addressHint} placeholder="10.7.1.5" bind:value={address} />
    </Form>
    {#if open.length}
      <section>
        <h2>{t.join.open}</h2>
        <table class="list">
          <tbody>
            {#each open as { name, expires_us } (name)}
              <tr>
                <td><b>{name}</b></td>
                <td class="soft">{t.join.validUntil(formatInstant(expires_us, fleet.zone()))}</td>
                <td class="buttons">
                  <Confirm
                    label={t.join.withdraw}
                    title={t.join.withdrawOf(name)}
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
    <div role="status"><Head title={t.join.joined(invitation.name)}><p>{t.join.joinedText}</p></Head></div>
    <a class="btn primary" href="/sites/{invitation.name}/cameras">{t.cameras.add}</a>
  {:else}
    <Head title={t.join.run(invitation.name)}><p>{t.join.runText}</p></Head>
    <Copyable text="sudo {invitation.command}" />
    <ul class="checks">
      <li><Icon name="check" />{t.join.validUntil(formatInstant(invitation.expires_us, fleet.zone()))}</li>
      {#each t.join.facts as fact}<li><Icon name="check" />{fact}</li>{/each}
      {#if urls.length}<li><Icon name="check" />{t.join.opened(urls)}</li>
      {:else}<li class="no"><Icon name="no" />{t.join.closed}</li>{/if}
    </ul>
    {#if invitation.message}<p class="soft small"><Prose text={invitation.message} /></p>{/if}
    <div class="waits" role="status">
      <div>
        <b>{t.join.waiting(invitation.name)}</b>
        <p>{t.join.progress[progress]}</p>
      </div>
    </div>
  {/if}
</main>
