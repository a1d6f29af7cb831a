<script lang="ts">
  import Confirm from '../../components/Confirm.svelte';
  import Head from '../../components/Head.svelte';
  import Icon from '../../components/Icon.svelte';
  import Loaded from '../../components/Loaded.svelte';
  import Progress from '../../components/Progress.svelte';
  import Refusal from '../../components/Refusal.svelte';
  import { api, ok, listCameras, sentence } from '../../lib/api';
  import { fleet } from '../../lib/fleet.svelte';
  import { formatBytes } from '../../lib/format';
  import { href } from '../../lib/links';
  import { Resource, Task } from '../../lib/resource.svelte';
  import { router } from '../../lib/router.svelte';
  import { session } from '../../lib/session.svelte';
  import { formatInstant, formatLength, formatRange } from '../../lib/time';
  import { watching } from '../../lib/watching.svelte';
  import { t } from '../../texts';
  import CaseLinks from './CaseLinks.svelte';
  import { fileUrl, stateText } from './cases';
  import ExportFiles from './ExportFiles.svelte';
  import FullQuality from './FullQuality.svelte';
  import HowToCheck from './HowToCheck.svelte';
  import LeftOut from './LeftOut.svelte';

  let { id }: { id: string } = $props();

  const params = $derived({ path: { id } });
  const found = new Resource(() => ok(api.GET('/exports/{id}', { params })), {
    everyMs: 1000,
    until: ({ state }) => state === 'done' || state === 'failed',
  });
  const site = $derived(found.value?.site);
  watching.bePageOf(() => site);
  const cameras = new Resource(() => (site ? listCameras(site) : undefined));
  const nameOf = (camera: string) => cameras.value?.find((one) => one.camera === camera)?.name || camera;
  const nameInCase = (camera: string) => found.value?.names?.cameras[camera] ?? nameOf(camera);

  /** A colleague with whom it is shared only reads it. */
  const isOwn = $derived(found.value?.by === session.user?.name || session.may('administer'));
  const sharing = new Task();

  async function share(shared: boolean) {
    await ok(api.PUT('/exports/{id}/sharing', { params, body: { shared } }));
    await found.reload();
  }

  async function remove() {
    await ok(api.DELETE('/exports/{id}', { params }));
    router.go('/exports');
  }
</script>

<main id="main">
  <Loaded of={found}>
    {#snippet children(job)}
      {const zone = $derived(fleet.zone(job.site))}
      <Head
        trail={[[t.exports.title, '/exports']]}
        title="{stateText(job)}: {job.clips
          ? t.clips.what(job.clips.length, fleet.name(job.site))
          : t.exports.what(formatLength(job.to_us - job.from_us), job.streams.length, fleet.name(job.site))}"
      >
        {#if job.case}<p class="typed">
            <b>{t.exports.case.title(job.case.number)}</b>: {t.exports.case.quoted(job.case.reason)}
          </p>{/if}
        <p>
          {formatRange(job.from_us, job.to_us, zone)}. {t.exports.by(
            job.exported_by ?? job.by,
            formatInstant(job.created_us, zone),
          )}
        </p>
        {#if job.deletion_waits}<p>{t.exports.deletionWaits(formatInstant(job.kept_until_us, zone))}</p>{/if}
        {#if job.shared}<p role="status">{t.exports.shared}</p>{/if}
        {#if job.recorder}<p>{t.exports.recorder.was(job.recorder)}</p>{/if}
        {#if job.hold}
          {const holds = $derived([job.hold.hold, ...(job.hold.further ?? [])])}
          <p>{t.exports.hold.placed(holds, formatInstant(job.hold.until_us, zone))}</p>
        {:else if job.case}
          <p>{t.exports.hold.none}</p>
        {/if}
        {#snippet buttons()}
          {#if job.masking}
            {const [camera, stream] = $derived(job.streams[0].split('/'))}
            <a
              class="btn"
              href={href('/exports/masked', {
                site: job.site,
                camera,
                stream: stream === 'main' ? null : stream,
                from: job.from_us,
                to: job.to_us,
                like: id,
              })}
            >
              {t.masking.correct}
            </a>
          {/if}
          {#if isOwn && !job.deletion_waits}
            <button class="btn" onclick={() => sharing.run(() => share(!job.shared))}>
              {job.shared ? t.exports.unshare : t.exports.share}
            </button>
            <Confirm label={t.common.delete} title={t.exports.delete} text={t.exports.deleteText} run={remove} />
          {/if}
          <a class="btn" href={href('/timeline', { site: job.site, at: job.from_us })}>
            <Icon name="timeline" />{t.timeline.title}
          </a>
          {#if job.state === 'done' && job.files.length}
            <a class="btn primary" href={fileUrl(job, 'all.zip')} download>
              <Icon name="download" />{t.exports.downloadAll(
                formatBytes(
                  job.files.reduce((sum, file) => sum + file.bytes + (file.viewing_copy?.bytes ?? 0), 0) +
                    (job.cut_copies ?? []).reduce((sum, { file }) => sum + (file?.bytes ?? 0), 0),
                ),
              )}
            </a>
          {/if}
        {/snippet}
      </Head>

      <Refusal error={sharing.error} />
      {#if job.state === 'failed'}
        <Refusal error={{ message: sentence(job.detail) }} />
      {:else if job.state !== 'done'}
        <Progress label={t.exports.states.running} done={job.progress} all={1} />
        {#if job.detail}<p role="status">{sentence(job.detail)}</p>{/if}
        <p class="soft">{t.exports.goesOn}</p>
      {:else}
        {#if job.left_out?.length}<LeftOut {job} nameOf={nameInCase} />{/if}
        {#if job.files.some((file) => file.stand_in)}<FullQuality {job} cameras={cameras.value ?? []} />{/if}
        <ExportFiles {job} nameOf={nameInCase} />
        {#if !job.case}
          <p class="soft small">{t.exports.links.needCase}</p>
        {:else if isOwn && !job.deletion_waits}
          <CaseLinks {job} onchange={found.reload} />
        {/if}
        {#if job.files.length}<HowToCheck {job} />{/if}
      {/if}
    {/snippet}
  </Loaded>
</main>
