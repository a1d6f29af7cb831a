<script lang="ts">
  import Bar from '../../components/Bar.svelte';
  import Head from '../../components/Head.svelte';
  import Icon from '../../components/Icon.svelte';
  import Prose from '../../components/Prose.svelte';
  import StandbyModules from '../../events/StandbyModules.svelte';
  import { listCameras, sentence, type Schemas } from '../../lib/api';
  import { type BarSpan } from '../../lib/bar';
  import { fleet } from '../../lib/fleet.svelte';
  import { Resource } from '../../lib/resource.svelte';
  import { SECOND, formatInstant, formatLength } from '../../lib/time';
  import { t } from '../../texts';
  import DrillResult from './DrillResult.svelte';

  let { report }: { report: Schemas['DrillDetails']['reports'][0] } = $props();

  const { site, kind, shadow, gap_ms } = $derived(report);
  // A drill that was stopped has lasted less than was asked for.
  const lastedUs = $derived(
    Math.min(report.length_s * SECOND, (report.course.over_us ?? Infinity) - report.course.begun_us),
  );
  const names = new Resource(() => listCameras(site));
  const modules = $derived(Object.entries(report.modules ?? {}));
  const scaleS = $derived(Math.ceil(((gap_ms ?? 0) * 1.2) / 1000) || 1);
  const verdict = $derived.by(() => {
    if (!report.ok) return t.drills.failed;
    if (kind !== 'recorder') return kind === 'wan' ? t.drills.wanPassed : t.drills.sitePassed;
    return t.drills.recorderPassed(shadow, t.drills.seconds(gap_ms));
  });

  function nameOf(stream: string) {
    const [camera, part] = stream.split('/');
    const name = names.value?.find((known) => known.camera === camera)?.name || camera;
    return part === 'main' ? name : `${name} (${part})`;
  }

  function spansOf(camera: (typeof report.cameras)[0]): BarSpan[] | undefined {
    if (camera.gap_ms == null) return undefined;
    const gap: BarSpan = { state: 'missing', from_us: 0, to_us: camera.gap_ms * 1000 };
    return camera.first_frame_us ? [gap, { state: 'standby', from_us: gap.to_us, to_us: Infinity }] : [gap];
  }
</script>

<Head
  trail={[
    [t.drills.title, '/drills'],
    [fleet.name(site), `/sites/${site}`],
  ]}
  title={verdict}
>
  <p>
    <DrillResult passed={report.ok} />&ensp;{t.drills.when(
      formatInstant(report.course.begun_us, fleet.zone(site)),
      formatLength(lastedUs),
    )}
    {t.common.startedBy(report.by)}
    {shadow ? t.drills.wasSimulated : t.drills.wasReal}
  </p>
  {#snippet buttons()}<button class="btn" onclick={() => print()}>{t.common.print}</button>{/snippet}
</Head>

{#if report.problems.length}
  <ul class="checks">
    {#each report.problems as problem}<li class="no"><Icon name="no" /><Prose text={problem} /></li>{/each}
  </ul>
{/if}

{#if report.steps.length}
  <ol class="phases">
    {#each report.steps as step}<li>
        <span>{t.drills.steps[step.name]}</span><b>{t.drills.seconds((step.to_us - step.from_us) / 1000)}</b>
        <p>{step.text}</p>
      </li>{/each}
  </ol>
{/if}

<section>
  <div class="row wide">
    <h2>{t.drills.byCamera}</h2>
    <ul class="key far">
      <li><i class="gap"></i>{shadow ? t.drills.wouldBeMissing : t.bar.missing}</li>
      <li><i class="standby"></i>{t.bar.standby}</li>
    </ul>
  </div>
  <table class="list rehearsed">
    <thead>
      <tr>
        <th class="c-name">{t.common.camera}</th>
        <th>
          <span class="hours">
            {#each [0, scaleS / 2, scaleS] as s}<span>{t.units.seconds(s)}</span>{/each}
          </span>
        </th>
        {#each t.drills.columns as column}<th class="n c-n">{column}</th>{/each}
      </tr>
    </thead>
    <tbody>
      {#each report.cameras as camera (camera.stream)}
        {const { compared, lost, altered } = $derived(camera.frames)}
        <tr>
          <td><b>{nameOf(camera.stream)}</b></td>
          <td class="day"><Bar spans={spansOf(camera)} fromUs={0} toUs={scaleS * SECOND} /></td>
          {#each [t.drills.seconds(camera.gap_ms), camera.frames_missing ?? t.common.unknown, t.number(compared), t.number(lost + altered)] as figure, index}
            <td class="n" data-label={t.drills.columns[index]}>{figure}</td>
          {/each}
        </tr>
      {/each}
    </tbody>
  </table>
  <p class="small soft note">
    {#if report.frames_compared}{t.drills.method(report.frames_compared)}{/if}
    {report.notes?.map(sentence).join(' ')}
  </p>
</section>

{#if modules.length}
  <section>
    <h2>{t.events.modules}</h2>
    <ul class="notices">
      {#each modules as [camera, ofCamera] (camera)}
        <li><b>{nameOf(`${camera}/main`)}</b><StandbyModules modules={ofCamera} /></li>
      {/each}
    </ul>
  </section>
{/if}
