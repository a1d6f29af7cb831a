<script lang="ts">
  import Confirm from '../../components/Confirm.svelte';
  import Copyable from '../../components/Copyable.svelte';
  import Head from '../../components/Head.svelte';
  import Icon from '../../components/Icon.svelte';
  import Loaded from '../../components/Loaded.svelte';
  import Refusal from '../../components/Refusal.svelte';
  import { api, ok, API, listCameras, sentence } from '../../lib/api';
  import { fleet } from '../../lib/fleet.svelte';
  import { formatBytes } from '../../lib/format';
  import { href } from '../../lib/links';
  import { Resource } from '../../lib/resource.svelte';
  import { router } from '../../lib/router.svelte';
  import { formatInstant, formatLength, formatRange } from '../../lib/time';
  import { t } from '../../texts';

  let { id }: { id: string } = $props();

  const params = $derived({ path: { id } });
  const found = new Resource(() => ok(api.GET('/exports/{id}', { params })), {
    everyMs: 1000,
    until: ({ state }) => state === 'done' || state === 'failed',
  });
  const site = $derived(found.value?.site);
  const cameras = new Resource(() => (site ? listCameras(site) : undefined));
  const nameOf = (camera: string) => cameras.value?.find((one) => one.camera === camera)?.name || camera;
  const fileUrl = (name: string) => `${API}/exports/${id}/files/${encodeURIComponent(name)}`;

  async function remove() {
    await ok(api.DELETE('/exports/{id}', { params }));
    router.go('/exports');
  }
</script>

<main id="main">
  <Loaded of={found}>
    {#snippet children(job)}
      {const zone = $derived(fleet.zone(job.site))}
      {const empty = $derived(
        job.streams
          .map((stream) => stream.split('/')[0])
          .filter((camera) => !job.files.some((file) => file.camera === camera)),
      )}
      <Head
        trail={[[t.exports.title, '/exports']]}
        title="{job.files.some((file) => file.incomplete)
          ? t.exports.partial
          : t.exports.states[job.state]}: {t.exports.what(
          formatLength(job.to_us - job.from_us),
          job.streams.length,
          fleet.name(job.site),
        )}"
      >
        <p>{formatRange(job.from_us, job.to_us, zone)}. {t.exports.by(job.by, formatInstant(job.created_us, zone))}</p>
        {#snippet buttons()}
          <Confirm label={t.common.delete} title={t.exports.delete} text={t.exports.deleteText} run={remove} />
          <a class="btn" href={href('/timeline', { site: job.site, at: job.from_us })}>
            <Icon name="timeline" />{t.timeline.title}
          </a>
        {/snippet}
      </Head>

      {#if job.state === 'failed'}
        <Refusal error={{ message: sentence(job.detail) }} />
      {:else if job.state !== 'done'}
        <div
          class="progress"
          role="progressbar"
          aria-label={t.exports.states.running}
          aria-valuenow={Math.round(job.progress * 100)}
          style:--done="{job.progress * 100}%"
        >
          <i></i>
        </div>
        <p class="soft">{t.exports.goesOn}</p>
      {:else}
        <table class="list">
          <thead>
            <tr><th>{t.exports.file}</th><th>{t.exports.content}</th><th class="n">{t.exports.size}</th><td></td></tr>
          </thead>
          <tbody>
            {#each job.files as file (file.name)}
              <tr>
                <td><b>{nameOf(file.camera)}</b><small>{file.name}</small></td>
                <td>
                  {t.exports.gaps(file.gaps)}{#if file.stopped}<p class="bad">{t.exports.stopped(file.stopped)}</p>{/if}
                  {#each file.sources ?? [] as source}
                    <p>
                      {t.exports.spans[source]}
                      {#if source === 'card' && file.time_error_us}
                        {sentence(t.sources.timeError(file.time_error_us))}
                      {/if}
                    </p>
                  {/each}
                  {#if file.incomplete}<p class="bad">{t.exports.incomplete}</p>{/if}
                </td>
                <td class="n">{formatBytes(file.bytes)}</td>
                <td class="buttons">
                  <a class="btn" href={fileUrl(file.name)} download aria-label="{t.exports.download} {file.name}">
                    <Icon name="download" />{t.exports.download}
                  </a>
                </td>
              </tr>
            {/each}
            {#each empty as camera}<tr>
                <td>{nameOf(camera)}</td><td class="bad" colspan="3">
                  {job.incomplete ? t.exports.nothingSeen : t.exports.nothing}
                </td>
              </tr>{/each}
          </tbody>
        </table>

        <div class="split">
          <section>
            <h2>{t.exports.check}</h2>
            <p class="soft small note">{t.exports.checkText}</p>
            <ol class="steps-list">
              <li>
                <div>
                  {t.exports.stepChecker}
                  <div>
                    <a class="btn" href={fileUrl('verify.html')} download>
                      <Icon name="download" />{t.exports.download} verify.html
                    </a>
                  </div>
                </div>
              </li>
              <li><div>{t.exports.stepOpen}<Copyable text="holdfast verify {job.files[0]?.name}" /></div></li>
              <li><div>{t.exports.stepCompare}</div></li>
            </ol>
          </section>
          <section class="panel">
            <div class="stack">
              <h2>{t.exports.proves}</h2>
              <ul class="checks">
                {#each t.exports.proofs as [claim, reason]}<li><Icon name="check" /><b>{claim}</b> {reason}</li>{/each}
              </ul>
            </div>
            <div class="stack">
              <h3>{t.exports.provesNot}</h3>
              <p class="small soft">{t.exports.limits}</p>
            </div>
          </section>
        </div>
      {/if}
    {/snippet}
  </Loaded>
</main>
