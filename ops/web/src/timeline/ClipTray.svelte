<!-- @component The clips and stills that were collected at a site, and the form that makes them a case. -->
<script lang="ts">
  import Icon from '../components/Icon.svelte';
  import Previewed from '../components/Previewed.svelte';
  import { ApiError, type Schemas } from '../lib/api';
  import { cameraNames } from '../lib/camera-names.svelte';
  import { draft } from '../lib/case-draft.svelte';
  import { href } from '../lib/links';
  import { router } from '../lib/router.svelte';
  import { formatInstant, formatRange, LOCAL_ZONE, MINUTE } from '../lib/time';
  import CaseFields from '../pages/exports/CaseFields.svelte';
  import { emptyCase, orderExport, readCase } from '../pages/exports/cases';
  import { t } from '../texts';

  let { site, zone }: { site: string; zone: string } = $props();

  const { clips, stills } = $derived(draft.of(site));
  let fields = $state(emptyCase());
  let lacksNode = $state(false);
  let incomplete = $state(false);
  const { value: caseFields, problem } = $derived(readCase(fields, zone));
  const request = $derived(
    caseFields?.case ? { clips, stills, ...caseFields, incomplete, time_zone: LOCAL_ZONE } : undefined,
  );
  const linkTo = (camera: string, at: number) => href('/timeline', { site, camera, at, span: 10 * MINUTE });

  function send(body: Schemas['NewExport'], dryRun: boolean) {
    return orderExport(site, body, dryRun).catch((error: unknown) => {
      lacksNode ||= ApiError.from(error).kind === 'node-down';
      throw error;
    });
  }

  function ondone(answer: Schemas['CreatedExport']) {
    draft.change(site, { clips: [], stills: [] });
    router.go(`/exports/${answer.export?.id}`);
  }
</script>

{#snippet remove(what: string, onclick: () => void)}
  <button class="btn quiet only" aria-label={t.clips.remove(what)} {onclick}><Icon name="no" /></button>
{/snippet}

{#if clips.length}
  <section class="tray" aria-labelledby="tray">
    <div>
      <h2 id="tray">{t.clips.title}</h2>
      <ul>
        {#each clips as clip, index (index)}
          {const name = $derived(cameraNames.of(site, clip.camera))}
          <li>
            <a href={linkTo(clip.camera, clip.from_us)}>
              <b>{index + 1}. {name}</b>
              {formatRange(clip.from_us, clip.to_us, zone)}
            </a>
            {@render remove(t.clips.clip(index + 1), () => draft.change(site, { clips: clips.toSpliced(index, 1) }))}
            <input
              aria-label={t.clips.noteOn(index + 1)}
              placeholder={t.clips.note}
              maxlength="200"
              bind:value={
                () => clip.note ?? '', (note) => draft.change(site, { clips: clips.with(index, { ...clip, note }) })
              }
            />
          </li>
        {/each}
        {#each stills as { camera, at_us }, index (index)}
          {const name = $derived(t.clips.still(cameraNames.of(site, camera)))}
          <li>
            <a href={linkTo(camera, at_us)}><b>{name}</b> {formatInstant(at_us, zone)}</a>
            {@render remove(name, () => draft.change(site, { stills: stills.toSpliced(index, 1) }))}
          </li>
        {/each}
      </ul>
    </div>
    <Previewed label={t.clips.make} {request} {send} {ondone}>
      <CaseFields {site} bind:draft={fields} />
      {#if lacksNode}<label class="tick">
          <input type="checkbox" bind:checked={incomplete} />{t.exports.anyway}
        </label>{/if}
      {#if problem}<p class="soft" role="status">{problem}</p>{/if}
    </Previewed>
  </section>
{/if}
