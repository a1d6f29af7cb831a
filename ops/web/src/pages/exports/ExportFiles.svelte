<!-- @component The files of an export that is done, and what the server found when it checked them. -->
<script lang="ts">
  import Bar from '../../components/Bar.svelte';
  import Icon from '../../components/Icon.svelte';
  import { sentence, type Schemas } from '../../lib/api';
  import { spansOf } from '../../lib/bar';
  import { fleet } from '../../lib/fleet.svelte';
  import { formatBytes } from '../../lib/format';
  import { formatInstant, formatLength, formatRange } from '../../lib/time';
  import { t } from '../../texts';
  import { fileUrl } from './cases';

  let { job, nameOf }: { job: Schemas['Job']; nameOf: (camera: string) => string } = $props();

  const zone = $derived(fleet.zone(job.site));
  type Part = Pick<Schemas['ExportedFile'], 'camera' | 'clip' | 'stand_in'>;
  const parts: Part[] = $derived(
    job.clips?.map(({ camera }, clip) => ({ camera, clip })) ??
      job.streams.map((stream) => ({ camera: stream.split('/')[0] })),
  );
  const empty = $derived(
    parts.filter(
      ({ camera, clip }) =>
        ![...job.files, ...(job.cut_copies ?? [])].some((file) => file.camera === camera && file.clip === clip),
    ),
  );
  const titleOf = ({ camera, clip, stand_in }: Part) =>
    (clip == null ? '' : `${clip + 1}. `) + nameOf(camera) + (stand_in ? ` · ${t.player.lowerQuality(stand_in)}` : '');
  const barOf = ({ gaps, spans, sources }: Schemas['FileCheck']) =>
    spansOf({ spans: [...gaps.map((gap) => ({ ...gap, state: 'missing' as const })), ...spans], sources });

  function whyEmpty({ camera, clip }: Part) {
    if (job.left_out?.some((one) => one.camera === camera && one.clip === clip)) return t.exports.allLeftOut;
    return job.incomplete ? t.exports.nothingSeen : job.recorder ? t.exports.recorder.nothing : t.exports.nothing;
  }
</script>

{#snippet fingerprint(sha256?: string | null)}
  <td>
    {#if sha256}<details class="small soft">
        <summary>{t.common.details}</summary><span class="mono fingerprint">{sha256}</span>
      </details>{/if}
  </td>
{/snippet}

{#snippet download(name: string)}
  <td class="buttons">
    <a class="btn" href={fileUrl(job, name)} download aria-label="{t.exports.download} {name}">
      <Icon name="download" />{t.exports.download}
    </a>
  </td>
{/snippet}

<div class="stack">
  <table class="list files" aria-label={t.exports.files}>
    <thead>
      <tr>
        <th>{t.exports.file}</th><th class="c-bar">{t.exports.content}</th><th class="n">{t.exports.size}</th>
        <th>{t.exports.fingerprint}</th><td></td>
      </tr>
    </thead>
    <tbody>
      {#each job.files as file (file.name)}
        {const check = $derived(file.check)}
        {const clip = $derived(job.clips?.[file.clip ?? -1])}
        <tr>
          <td><b>{titleOf(file)}</b><small>{file.name}</small></td>
          <td>
            <!-- A bar that lacks some of the gaps would show them as recorded. -->
            {#if check && check.verdict !== 'failed' && check.gaps.length >= file.gaps}
              <Bar spans={barOf(check)} fromUs={(clip ?? job).from_us} toUs={(clip ?? job).to_us} />
            {/if}
            <p>
              {#if check}<b class={{ bad: check.verdict === 'failed' }}>
                  {job.masking && check.verdict !== 'failed' ? t.masking.verdict : t.exports.verdicts[check.verdict]}.
                </b>{/if}
              {t.exports.gaps(file.gaps)}
            </p>
            {#if clip}<p class="typed">
                <span class="soft">{formatRange(clip.from_us, clip.to_us, zone)}</span>
                {#if clip.note}· {clip.note}{/if}
              </p>{/if}
            {#if file.stand_in}<p>{t.exports.standIn}</p>{/if}
            {#if file.stopped}<p class="bad">{t.exports.stopped(file.stopped)}</p>{/if}
            {#each file.sources ?? [] as source (source)}
              <p>
                {t.exports.spans[source]}
                {#if source === 'card' && file.time_error_us}{sentence(t.sources.timeError(file.time_error_us))}{/if}
              </p>
            {/each}
            {#if file.no_viewing_copy}<p>{t.exports.noViewingCopy(file.no_viewing_copy)}</p>{/if}
            {#if file.incomplete}<p class="bad">{t.exports.incomplete}</p>{/if}
          </td>
          <td class="n">{formatBytes(file.bytes)}</td>
          {@render fingerprint(file.sha256)}
          {@render download(file.name)}
        </tr>
        {#if file.viewing_copy}
          {const { name, bytes, sha256 } = $derived(file.viewing_copy)}
          <tr>
            <td><b>{t.exports.viewingCopy(titleOf(file))}</b><small>{name}</small></td>
            <td class="soft">{t.exports.viewingCopyText}</td>
            <td class="n">{formatBytes(bytes)}</td>
            {@render fingerprint(sha256)}
            {@render download(name)}
          </tr>
        {/if}
      {/each}
      {#each job.cut_copies ?? [] as copy, index (index)}
        <tr>
          <td><b>{t.exports.cutCopy(titleOf(copy))}</b><small>{copy.file?.name}</small></td>
          {#if copy.file}
            <td class="soft">{t.exports.cutCopyText(formatRange(copy.from_us, copy.to_us, zone))}</td>
            <td class="n">{formatBytes(copy.file.bytes)}</td>
            {@render fingerprint(copy.file.sha256)}
            {@render download(copy.file.name)}
          {:else}<td class="bad" colspan="4">{t.exports.noCutCopy(copy.no_file ?? '')}</td>{/if}
        </tr>
      {/each}
      {#each empty as part (part)}
        <tr>
          <td>{titleOf(part)}</td>
          <td class="bad" colspan="4">
            {whyEmpty(part)}
          </td>
        </tr>
      {/each}
      {#each job.stills ?? [] as { camera, at_us, file, no_file }, index (index)}
        <tr>
          <td><b>{t.clips.still(nameOf(camera))}</b><small>{formatInstant(at_us, zone)}</small></td>
          {#if file}<td class="soft">{t.clips.stillText}</td><td class="n">
              {formatBytes(file.bytes)}
            </td>{@render fingerprint(file.sha256)}{@render download(file.name)}
          {:else}<td class="bad" colspan="4">{sentence(no_file ?? '')}</td>{/if}
        </tr>
      {/each}
      {#if job.report}
        <tr>
          <td><b>{t.exports.report}</b><small>report.html</small></td>
          <td class="soft">{t.exports.reportText}</td>
          <td class="n">{formatBytes(job.report.bytes)}</td>
          {@render fingerprint(job.report.sha256)}
          <td class="buttons">
            <a class="btn" href={fileUrl(job, 'report.html')} target="_blank" aria-label={t.exports.openReport}>
              {t.exports.open}
            </a>
          </td>
        </tr>
      {/if}
      <tr>
        <td><b>{t.exports.checker}</b><small>verify.html</small></td>
        <td class="soft" colspan="3">{t.exports.checkerText}</td>
        {@render download('verify.html')}
      </tr>
    </tbody>
  </table>
  {#if job.kept_until_us}<p class="soft small">
      {t.exports.keptUntil(formatInstant(job.kept_until_us, zone))}
      {#if job.copies}{t.exports.copies(job.copies)}{/if}
    </p>{/if}
</div>

{#if job.files.some((file) => file.check)}
  <section class="signers" aria-labelledby="signers">
    <h2 id="signers">{t.exports.signers}</h2>
    {#each job.files as { name, camera, clip, stand_in, gaps, check } (name)}
      {#if check}
        <details
          class="small"
          open={job.files.length === 1 || check.verdict !== 'verified' || check.remarks.length > 0}
        >
          <summary>{t.exports.details(titleOf({ camera, clip, stand_in }))}</summary>
          <ul>
            {#each check.remarks as remark, index (index)}<li class={{ bad: check.verdict === 'failed' }}>
                <b>{remark}</b>
              </li>{/each}
            {#each check.signers as signer, index (index)}<li>{signer}</li>{/each}
            {#each check.gaps as { from_us, to_us, why }, index (index)}
              <li>{t.exports.gap(formatRange(from_us, to_us, zone), formatLength(to_us - from_us), why)}</li>
            {/each}
            {#if gaps > check.gaps.length}<li>{t.exports.moreInReport(gaps - check.gaps.length)}</li>{/if}
          </ul>
        </details>
      {/if}
    {/each}
  </section>
{/if}
