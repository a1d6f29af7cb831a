<script lang="ts">
  import Field from '../../components/Field.svelte';
  import Previewed from '../../components/Previewed.svelte';
  import type { Schemas } from '../../lib/api';
  import { t } from '../../texts';

  interface Props {
    site: string;
    send: (request: Schemas['SiteRequest'], dryRun: boolean) => Promise<{ message: string }>;
    ondone: (answer: { message: string }) => unknown;
  }
  let { site, send, ondone }: Props = $props();

  let forEver = $state(false);
  let typed = $state('');
</script>

<Previewed
  label={t.machine.revokeNow}
  request={{ action: 'revoke', for_ever: forEver }}
  disabled={forEver && typed.trim() !== site}
  {send}
  {ondone}
>
  <p class="small soft">{t.machine.revokeText}</p>
  <label class="tick"><input type="checkbox" bind:checked={forEver} />{t.machine.forEver}</label>
  {#if forEver}<Field label={t.machine.confirm(site)} bind:value={typed} />{/if}
</Previewed>
