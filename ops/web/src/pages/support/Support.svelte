<!-- @component What a support desk can read of a site and do there, without driving to it. -->
<script lang="ts">
  import Head from '../../components/Head.svelte';
  import Icon from '../../components/Icon.svelte';
  import Loaded from '../../components/Loaded.svelte';
  import Refusal from '../../components/Refusal.svelte';
  import { api, ok, sentence } from '../../lib/api';
  import { cameraNames } from '../../lib/camera-names.svelte';
  import { clock } from '../../lib/clock.svelte';
  import { fleet } from '../../lib/fleet.svelte';
  import { Resource, Task } from '../../lib/resource.svelte';
  import { formatInstant, toDay } from '../../lib/time';
  import { saveFile } from '../../player/common/still';
  import { t } from '../../texts';
  import Dialogue from './Dialogue.svelte';
  import LogLines from './LogLines.svelte';
  import Machine from './Machine.svelte';
  import RestartDialog from './RestartDialog.svelte';

  let { site }: { site: string } = $props();

  const LINES = 1000;
  const params = $derived({ path: { site } });
  const zone = $derived(fleet.zone(site));
  // Each reading is a record in the audit log, so it is repeated only on request.
  const log = new Resource(() =>
    ok(api.POST('/sites/{site}/recorder-log', { params: { ...params, query: { lines: LINES } } })),
  );
  const why = new Resource(() => ok(api.GET('/sites/{site}/why', { params })), { everyMs: 3000 });
  const reporting = new Task();
  let reported = $state<string[]>([]);
  let restarting = $state.raw<{ camera?: string }>();
  let restarted = $state('');
  let diagnosed = $state<string>();

  async function saveReport() {
    const report = await ok(api.POST('/sites/{site}/support-report', { params }));
    const content = new Blob([JSON.stringify(report, null, 2)], { type: 'application/json' });
    saveFile(`holdfast-support-${site}-${toDay(clock.nowUs(), zone)}.json`, content);
    reported = [t.support.reportText, ...report.missing.map(t.support.lacks)];
  }

  function onrestart(camera?: string) {
    restarted = t.support.restarting(camera ? cameraNames.of(site, camera) : t.support.recorder);
    restarting = undefined;
  }
</script>

<main id="main" class="support">
  <Head
    title={t.support.titleOf(fleet.name(site))}
    trail={[
      [t.sites.title, '/'],
      [fleet.name(site), `/sites/${site}`],
    ]}
  >
    {const start = $derived(log.value?.starts.at(0))}
    {#if start}<p>{t.support.started(formatInstant(start.at_us, zone))} {start.why}.</p>{/if}
    <p class="soft small">{t.support.text}</p>
    {#snippet buttons()}
      <button class="btn" onclick={() => (restarting = {})}>{t.support.restartAgent}</button>
      <button class="btn" aria-busy={reporting.busy} onclick={() => reporting.run(saveReport)}>
        <Icon name="download" />{t.support.report}
      </button>
    {/snippet}
  </Head>
  <Refusal error={reporting.error} />
  {#if restarted || reported.length}
    <div class="preview" role="status">
      {#each [restarted, ...reported].filter(Boolean) as line, index (index)}<p>{line}</p>{/each}
    </div>
  {/if}

  {#if log.value}<Machine log={log.value} />{/if}

  <section class="stack">
    <h2>{t.support.cameras}</h2>
    <Loaded of={why}>
      {#snippet children({ recording })}
        <table class="list">
          <thead><tr><th>{t.common.camera}</th><th>{t.common.state}</th><td></td></tr></thead>
          <tbody>
            {#each recording.cameras as { id, recorded_now, by, cause, detail } (id)}
              {const name = $derived(cameraNames.of(site, id))}
              <tr>
                <td><b>{name}</b></td>
                <td>
                  {#if recorded_now}
                    <span class={['state', by === 'standby' ? 'standby' : 'plain']}>
                      {by === 'standby' ? t.states.on_standby : t.states.recording}
                    </span>
                  {:else if cause === 'not_scheduled'}<span class="state plain">{t.site.notScheduled}</span>
                  {:else}
                    <span class={['state', recorded_now === false ? 'loses' : 'unknown']}>
                      {recorded_now === false ? t.site.notRecorded : t.states.unknown}
                    </span>
                    <small>{sentence(detail ?? '')}</small>
                  {/if}
                </td>
                <td class="buttons">
                  <button class="btn quiet" aria-label={t.support.dialogueOf(name)} onclick={() => (diagnosed = id)}>
                    {t.support.dialogue}
                  </button>
                  <button
                    class="btn quiet"
                    aria-label={t.support.restartOf(name)}
                    onclick={() => (restarting = { camera: id })}
                  >
                    {t.support.restart}
                  </button>
                </td>
              </tr>
            {/each}
          </tbody>
        </table>
      {/snippet}
    </Loaded>
  </section>

  <section class="stack">
    <div class="row">
      <h2>{t.support.log}</h2>
      {#if log.value}<button class="btn quiet far" onclick={log.reload}>{t.support.refresh}</button>{/if}
    </div>
    <Loaded of={log}>
      {#snippet children({ lines, starts })}
        <LogLines {lines} />
        {#if starts.length > 1}
          <details class="small">
            <summary>{t.support.earlier}</summary>
            <ul>
              {#each starts.slice(1) as { at_us, version, why }, index (index)}
                <li>{formatInstant(at_us, zone)}, {version}: {why}.</li>
              {/each}
            </ul>
          </details>
        {/if}
      {/snippet}
    </Loaded>
  </section>
</main>

{#if restarting}
  {const camera = $derived(restarting.camera)}
  <RestartDialog {site} {camera} ondone={() => onrestart(camera)} onclose={() => (restarting = undefined)} />
{/if}
{#if diagnosed}<Dialogue {site} camera={diagnosed} onclose={() => (diagnosed = undefined)} />{/if}
