<!-- @component Saves a file with a join command for each of these sites. -->
<script lang="ts">
  import Dialog from '../../components/Dialog.svelte';
  import Form from '../../components/Form.svelte';
  import Icon from '../../components/Icon.svelte';
  import { api, ApiError, ok } from '../../lib/api';
  import { fleet } from '../../lib/fleet.svelte';
  import { saveFile } from '../../player/common/still';
  import { DAY, formatInstant, SECOND } from '../../lib/time';
  import { t } from '../../texts';
  import { toCsv } from './csv';

  let { sites }: { sites: string[] } = $props();

  const VALID_S = (7 * DAY) / SECOND;
  /** Fixed while the dialog is open, since `sites` shrinks with each command. */
  let chosen = $state.raw<string[]>();
  let done = $state(0);

  /** The hub shows a command only once, so what was made is saved even if the rest fails or is cancelled. */
  async function invite(all: string[]) {
    const rows: string[][] = [];
    try {
      for (const site of all.slice(done)) {
        if (chosen !== all) break;
        const { command, expires_us } = await ok(api.POST('/join-tokens', { body: { site, valid_s: VALID_S } }));
        rows.push([site, fleet.name(site), formatInstant(expires_us, fleet.zone()), command]);
        done++;
      }
      if (chosen === all) chosen = undefined;
    } catch (error) {
      throw rows.length ? new Error(t.rollout.interrupted(rows.length, ApiError.from(error).message)) : error;
    } finally {
      const csv = toCsv([['site', 'name', 'expires', 'command'], ...rows]);
      if (rows.length) saveFile('join.csv', new Blob([csv], { type: 'text/csv' }));
      void fleet.reload();
    }
  }
</script>

{#if sites.length > 1}
  <button class="btn far" onclick={() => ([chosen, done] = [sites, 0])}>
    <Icon name="download" />{t.rollout.inviteAll(sites.length)}
  </button>
{/if}
{#if chosen}
  {const all = $derived(chosen ?? [])}
  <Dialog title={t.rollout.inviteAll(all.length)} onclose={() => (chosen = undefined)}>
    <Form label={t.rollout.download} submit={() => invite(all)} oncancel={() => (chosen = undefined)}>
      <p>{t.rollout.inviteAllText}</p>
      {#if done}<p class="soft">{t.rollout.invited(done, all.length)}</p>{/if}
    </Form>
  </Dialog>
{/if}
