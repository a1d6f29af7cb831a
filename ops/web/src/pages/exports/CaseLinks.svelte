<script lang="ts">
  import Confirm from '../../components/Confirm.svelte';
  import Refusal from '../../components/Refusal.svelte';
  import { mayOpen } from '../../frame/routes';
  import { api, ok, type Schemas } from '../../lib/api';
  import { clock } from '../../lib/clock.svelte';
  import { fleet } from '../../lib/fleet.svelte';
  import { href } from '../../lib/links';
  import { Resource } from '../../lib/resource.svelte';
  import { formatInstant } from '../../lib/time';
  import { t } from '../../texts';
  import { linkState } from './cases';
  import LinkDialog from './LinkDialog.svelte';

  /** A link changes for how long the files are kept, so `onchange` loads the job again. */
  let { job, onchange }: { job: Schemas['Job']; onchange: () => Promise<void> } = $props();

  const id = $derived(job.id);
  const at = (us: number) => formatInstant(us, fleet.zone(job.site));
  const latest = new Resource(() => ok(api.GET('/exports/{id}', { params: { path: { id } } })), { everyMs: 5000 });
  const links = $derived((latest.value ?? job).links ?? []);
  const reload = () => Promise.all([latest.reload(), onchange()]);
  let isAdding = $state(false);

  async function withdraw(link: number) {
    await ok(api.DELETE('/exports/{id}/links/{link}', { params: { path: { id, link } } }));
    await reload();
  }
</script>

<section class="stack" aria-labelledby="links">
  <div class="row">
    <h2 id="links">{t.exports.links.title}</h2>
    <button class="btn far" onclick={() => (isAdding = true)}>{t.exports.links.add}</button>
  </div>
  <p class="soft small">{t.exports.links.text}</p>
  {#if latest.error?.status}<Refusal error={latest.error} />{/if}
  {#if links.length}
    <table class="list">
      <thead>
        <tr><th>{t.exports.links.recipient}</th><th>{t.common.state}</th><th>{t.exports.links.uses}</th><td></td></tr>
      </thead>
      <tbody>
        {#each links as link (link.number)}
          {const state = $derived(linkState(link, clock.tickUs))}
          {const used = $derived(t.exports.links.used(link.uses))}
          <tr>
            <td class="typed">
              <b>{link.recipient}</b><small>{t.exports.links.madeBy(link.number, link.by, at(link.created_us))}</small>
            </td>
            <td class={{ soft: state !== 'open' }}>
              {t.exports.links.states[state](at(Math.min(link.withdrawn_us ?? Infinity, link.until_us)))}
            </td>
            <td>
              {#if link.uses && mayOpen('/audit')}
                <a href={href('/audit', { who: `link ${link.number} of export ${id}` })}>{used}</a>
              {:else}{used}{/if}
              {#if link.last_used_us}<small>{t.exports.links.lastUsed(at(link.last_used_us))}</small>{/if}
            </td>
            <td class="buttons">
              {#if state === 'open'}
                <Confirm
                  label={t.exports.links.withdraw}
                  title={t.exports.links.withdrawOf(link.number, link.recipient)}
                  text={t.exports.links.withdrawText}
                  run={() => withdraw(link.number)}
                />
              {/if}
            </td>
          </tr>
        {/each}
      </tbody>
    </table>
  {/if}
</section>

{#if isAdding}<LinkDialog {job} oncreated={reload} onclose={() => (isAdding = false)} />{/if}
