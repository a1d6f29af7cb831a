<script lang="ts">
  import Dialog from '../../components/Dialog.svelte';
  import Head from '../../components/Head.svelte';
  import Loaded from '../../components/Loaded.svelte';
  import Previewed from '../../components/Previewed.svelte';
  import Progress from '../../components/Progress.svelte';
  import Prose from '../../components/Prose.svelte';
  import { api, ok } from '../../lib/api';
  import { clock } from '../../lib/clock.svelte';
  import { fleet } from '../../lib/fleet.svelte';
  import { formatBytes } from '../../lib/format';
  import { Resource } from '../../lib/resource.svelte';
  import { formatRecent } from '../../lib/time';
  import { t } from '../../texts';
  import { cause, headline, remainder, SHAPES, SITE_SHAPES, totals, worstFirst } from './progress';

  let { id }: { id: string } = $props();

  const ROWS = 50;
  const texts = t.updates;
  const path = $derived({ id });
  const loaded = new Resource(() => ok(api.GET('/updates/{id}', { params: { path } })), {
    everyMs: 1500,
    until: ({ state }) => state === 'done',
  });
  let limit = $state(ROWS);
  /** What the dialog was opened for, which stays if the update changes meanwhile. */
  let asked = $state<{ title: string; label: string }>();
  const close = () => (asked = undefined);
  const cancel = (_: unknown, dry_run: boolean) =>
    ok(api.DELETE('/updates/{id}', { params: { path, query: { dry_run } } }));

  function ondone() {
    close();
    void loaded.reload();
    void fleet.reload();
  }
</script>

<main id="main">
  <Loaded of={loaded}>
    {#snippet children(update)}
      {const { done, all } = $derived(totals(update))}
      {const sites = $derived(worstFirst(update.sites, (site) => fleet.name(site)))}
      <Head
        title={headline(update)}
        trail={[
          [t.sites.title, '/'],
          [texts.title, '/updates'],
        ]}
      >
        {#if update.detail}<p><Prose text={update.detail} /></p>{/if}
        {#if update.state === 'stopped'}<p>{texts.stoppedText}</p>{/if}
        {#snippet buttons()}
          {#if update.state === 'running'}
            <button class="btn" onclick={() => (asked = { title: texts.cancel, label: texts.cancel })}>
              {texts.cancel}
            </button>
          {:else if update.state === 'stopped'}
            <button class="btn" onclick={() => (asked = { title: texts.dismissTitle, label: texts.dismiss })}>
              {texts.dismiss}
            </button>
          {/if}
        {/snippet}
      </Head>
      <dl class="facts">
        <div>
          <dt>{texts.numbered(update.id)}</dt>
          <dd><span class="state {SHAPES[update.state]}" role="status">{texts.states[update.state]}</span></dd>
        </div>
        <div>
          <dt>{texts.progress}</dt>
          <dd>{texts.updated(done, all)} <small>{remainder(update)}</small></dd>
        </div>
        <div>
          <dt>{texts.wave}</dt>
          <dd>{update.chosen}</dd>
        </div>
        <div>
          <dt>{texts.atOnce}</dt>
          <dd>{update.at_once}</dd>
        </div>
        <div>
          <dt>{texts.architectures}</dt>
          <dd>{update.packages.map(({ architecture }) => architecture).join(', ')}</dd>
        </div>
        <div>
          <dt>{texts.begun}</dt>
          <dd>{formatRecent(update.begun_us, clock.tickUs, fleet.zone())} <small>{texts.by(update.by)}</small></dd>
        </div>
      </dl>
      <table class="list updates" aria-label={texts.wave}>
        <thead>
          <tr><th>{t.common.site}</th><th>{t.common.state}</th><th>{texts.details}</th><th>{texts.runs}</th></tr>
        </thead>
        <tbody>
          {#each sites.slice(0, limit) as one (one.site)}
            {const name = $derived(fleet.name(one.site))}
            <tr class="goes">
              <td>
                <a class="name" href="/sites/{one.site}">{name}</a>{#if name !== one.site}<small>{one.site}</small>{/if}
              </td>
              <td><span class="state {SITE_SHAPES[one.state]}">{texts.siteStates[one.state]}</span></td>
              <td>
                <Prose text={cause(one)} />
                {#if one.download}
                  {const { received_bytes, total_bytes } = $derived(one.download)}
                  <Progress label={texts.downloadOf(name)} done={received_bytes} all={total_bytes} />
                  <small>{texts.bytes(formatBytes(received_bytes), formatBytes(total_bytes))}</small>
                {/if}
              </td>
              <td data-label={texts.runs}>{fleet.get(one.site)?.version ?? t.common.unknown}</td>
            </tr>
          {/each}
        </tbody>
      </table>
      {#if sites.length > limit}
        <button class="btn quiet" onclick={() => (limit += 10 * ROWS)}>
          {t.common.showMore(sites.length - limit)}
        </button>
      {/if}
    {/snippet}
  </Loaded>
</main>
{#if asked}
  <Dialog title={asked.title} onclose={close}>
    <Previewed
      label={asked.label}
      request={path}
      basis={loaded.value?.state}
      send={cancel}
      oncancel={close}
      cancelLabel={t.common.close}
      {ondone}
    />
  </Dialog>
{/if}
