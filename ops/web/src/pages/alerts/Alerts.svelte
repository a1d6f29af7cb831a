<script lang="ts">
  import Copyable from '../../components/Copyable.svelte';
  import Head from '../../components/Head.svelte';
  import Loaded from '../../components/Loaded.svelte';
  import Prose from '../../components/Prose.svelte';
  import { api, ok, type Schemas } from '../../lib/api';
  import { Resource } from '../../lib/resource.svelte';
  import { t } from '../../texts';
  import ChannelRow from './ChannelRow.svelte';
  import TestDialog from './TestDialog.svelte';

  const EXAMPLE = '[[alert]]\nwebhook = "https://example.com/hook"';
  const list = new Resource(() => ok(api.GET('/alerts/channels')), { everyMs: 5000 });
  let testing = $state.raw<Schemas['AlertChannel']>();
  /** By channel. The hub doesn't keep the results of tests. */
  const failedTests = $state<Record<string, boolean>>({});

  function ontested(hasReachedAnybody: boolean) {
    if (testing) failedTests[testing.id] = !hasReachedAnybody;
    void list.reload();
  }

  function headline({ channels, unanswered }: Schemas['AlertChannelList']): string {
    if (!channels.length) return Object.keys(unanswered).length ? t.alerts.noneKnown : t.alerts.none;
    const failing = channels.filter(
      ({ id, failures, missing_at }) => failedTests[id] || failures.length || missing_at.length,
    ).length;
    return failing ? t.alerts.failing(failing, channels.length) : t.alerts.quiet(channels.length);
  }
</script>

<main id="main" class="channels">
  <Loaded of={list}>
    {#snippet children(value)}
      <Head trail={[[t.hub.title, '/hub']]} title={headline(value)}><p><Prose text={t.alerts.text} /></p></Head>
      {#each Object.entries(value.unanswered) as [node, why] (node)}
        <p class="refusal">{t.alerts.unanswered(node)}: <Prose text={why} /></p>
      {/each}
      {#if value.channels.length}
        <table class="list" aria-label={t.alerts.title}>
          <thead>
            <tr>
              <th class="c-first">{t.alerts.channel}</th><th>{t.alerts.gets}</th><th>{t.common.state}</th><td></td>
            </tr>
          </thead>
          <tbody>
            {#each value.channels as channel (channel.id)}
              <ChannelRow {channel} hasFailedTest={failedTests[channel.id]} ontest={() => (testing = channel)} />
            {/each}
          </tbody>
        </table>
      {/if}
      {#if !value.channels.some(({ purpose }) => purpose === 'problems')}
        <section class="stack watching">
          <p>{value.channels.length ? t.alerts.noProblems : ''} <Prose text={t.alerts.example} /></p>
          <Copyable text={EXAMPLE} />
        </section>
      {/if}
    {/snippet}
  </Loaded>
</main>

{#if testing}<TestDialog channel={testing} {ontested} onclose={() => (testing = undefined)} />{/if}
