<!-- @component Creates the join command of a site. Without `site`, it asks for an ID. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import Field from '../../components/Field.svelte';
  import Form from '../../components/Form.svelte';
  import { api, ok } from '../../lib/api';
  import { SITE_PORT, splitAddresses, splitHosts } from '../../lib/typed';
  import { t } from '../../texts';
  import type { Invitation } from './invitation';

  interface Props {
    site?: string;
    /** The camera networks that the site has already. */
    allowed?: string[];
    again?: boolean;
    oninvited: (invitation: Invitation) => unknown;
  }
  let { site, allowed = [], again = false, oninvited }: Props = $props();

  let id = $state('');
  let networks = $state(untrack(() => allowed.join(', ')));
  let address = $state('');

  async function invite() {
    const hosts = splitHosts(address, SITE_PORT);
    const body = { site: site ?? id.trim(), camera_networks: splitAddresses(networks), https_names: hosts };
    const urls = hosts.map((host) => `https://${host.includes(':') ? `[${host}]` : host}:${SITE_PORT}`);
    await oninvited({ ...(await ok(api.POST('/join-tokens', { body }))), urls });
  }
</script>

<Form label={again ? t.rollout.inviteAgain : t.join.invite} primary={!again} submit={invite}>
  {#if !site}<Field label={t.join.id} hint={t.join.idHint} placeholder="shop-1" required bind:value={id} />{/if}
  <Field
    label={allowed.length ? t.rollout.networks : t.join.networks}
    hint={t.join.networksHint}
    placeholder="10.7.1.0/24"
    required={allowed.length > 0}
    bind:value={networks}
  />
  <Field label={t.join.address} hint={t.join.addressHint} placeholder="10.7.1.5" bind:value={address} />
</Form>
