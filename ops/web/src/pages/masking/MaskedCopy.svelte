<script lang="ts">
  import Choice from '../../components/Choice.svelte';
  import Form from '../../components/Form.svelte';
  import OutOfSight from '../../components/OutOfSight.svelte';
  import Refusal from '../../components/Refusal.svelte';
  import Head from '../../components/Head.svelte';
  import { api, ok, type Schemas } from '../../lib/api';
  import { cameraNames } from '../../lib/camera-names.svelte';
  import { clock } from '../../lib/clock.svelte';
  import { fleet } from '../../lib/fleet.svelte';
  import { Resource } from '../../lib/resource.svelte';
  import { router } from '../../lib/router.svelte';
  import { formatRange, formatTime, LOCAL_ZONE, MINUTE, SECOND } from '../../lib/time';
  import { t } from '../../texts';
  import MaskEditor from '../camera-settings/MaskEditor.svelte';
  import CaseFields from '../exports/CaseFields.svelte';
  import { emptyCase, readCase } from '../exports/cases';
  import Footage from './Footage.svelte';
  import { afterEdit, isThere, placeAt, withoutMoment, type Moving } from './moving';

  const texts = t.masking;
  const { site = '', camera = '', ...ends } = Object.fromEntries(router.query);
  const [from, to] = [Number(ends.from), Math.min(Number(ends.to), clock.nowUs())].map(Math.floor);
  const stream = router.query.get('stream') ?? undefined;
  const zone = $derived(fleet.zone(site));
  const id = $props.id();

  let at = $state(from);
  let playing = $state(false);
  let previews = $state(false);
  let mode = $state<Schemas['MaskingMode']>('hide');
  let masks = $state.raw<Moving[]>([]);
  let draft = $state(emptyCase());
  const shown = $derived(masks.map((mask) => placeAt(mask, at)));

  // A copy that is being corrected. It stays as it is, since it may have been handed over.
  const like = router.query.get('like');
  const earlier = new Resource(() =>
    like ? ok(api.GET('/exports/{id}', { params: { path: { id: like } } })) : undefined,
  );
  $effect(() => {
    if (!earlier.value?.masking) return;
    ({ mode, masks } = earlier.value.masking);
    draft = { ...emptyCase(), ...earlier.value.case };
  });

  function toggle() {
    if (at >= to) at = from;
    playing = !playing;
  }

  async function submit() {
    const { value, problem } = readCase(draft, zone);
    if (problem) throw new Error(problem);
    const body = {
      cameras: [camera],
      stream,
      from_us: from,
      to_us: to,
      time_zone: LOCAL_ZONE,
      masking: { mode, masks },
      ...value,
    };
    const answer = await ok(api.POST('/sites/{site}/masked-copies', { params: { path: { site } }, body }));
    router.go(`/exports/${answer.export?.id}`);
  }
</script>

<main id="main" class={['masking', { previews }]}>
  {#if site && camera && from > 0 && from < to && to - from <= 30 * MINUTE}
    <Head title={texts.title} trail={[[t.exports.title, '/exports']]}>
      <p>{fleet.name(site)}, {cameraNames.of(site, camera)}, {formatRange(from, to, zone)}</p>
      {#if stream}<p>{t.player.lowerQuality(stream)}</p>{/if}
    </Head>
    <Refusal error={earlier.error} />
    <div class="split">
      <MaskEditor hint={texts.hint} masks={shown} onchange={(edited) => (masks = afterEdit(masks, shown, edited, at))}>
        {#snippet behind(layer)}
          <div role="presentation" onpointerdowncapture={() => (playing = false)}>
            <Footage {site} {camera} {stream} end={to} bind:at bind:playing>
              <svg class="whole-picture" viewBox="0 0 1 1" preserveAspectRatio="none" aria-hidden="true">
                <mask {id}>
                  <rect width="1" height="1" fill={mode === 'hide' ? 'black' : 'white'} />
                  {#each shown as [x, y, width, height], index (index)}{#if isThere(masks[index], at)}<rect
                        {x}
                        {y}
                        {width}
                        {height}
                        fill={mode === 'hide' ? 'white' : 'black'}
                      />{/if}{/each}
                </mask>
                <rect width="1" height="1" mask="url(#{id})" />
              </svg>
              {@render layer()}
            </Footage>
          </div>
          <div class="row">
            <button type="button" class="btn" onclick={toggle}>{playing ? texts.pause : texts.play}</button>
            <input
              type="range"
              aria-label={texts.moment}
              aria-valuetext={formatTime(at, zone, 'millis')}
              max={(to - from) / SECOND}
              step="0.04"
              value={(at - from) / SECOND}
              oninput={(event) => (at = from + Math.round(event.currentTarget.valueAsNumber * SECOND))}
            />
            <time>{formatTime(at, zone, 'millis')}</time>
          </div>
        {/snippet}
      </MaskEditor>
      <Form label={texts.make} disabled={!masks.length} {submit}>
        <OutOfSight footage={{ site, cameras: [camera], from, to, export: true }} />
        <Choice label={texts.mode} options={Object.entries(texts.modes)} bind:value={mode} />
        <label class="tick"><input type="checkbox" bind:checked={previews} />{texts.preview}</label>
        {#each masks as mask, index (index)}
          <fieldset class="field">
            <legend>{texts.mask(index + 1)}</legend>
            <div class="row">
              {#each mask.moments as { at_us } (at_us)}<button
                  type="button"
                  class="btn"
                  aria-pressed={at_us === at}
                  onclick={() => ([at, playing] = [at_us, false])}
                >
                  {formatTime(at_us, zone)}
                </button>{/each}
              {#if mask.moments.length > 1 && mask.moments.some(({ at_us }) => at_us === at)}<button
                  type="button"
                  class="btn quiet"
                  onclick={() => (masks = masks.with(index, withoutMoment(mask, at)))}
                >
                  {texts.forget}
                </button>{/if}
            </div>
            {#if mask.moments.length > 1}<label class="tick">
                <input
                  type="checkbox"
                  bind:checked={
                    () => !!mask.only_between, (only_between) => (masks = masks.with(index, { ...mask, only_between }))
                  }
                />{texts.onlyBetween}
              </label>{/if}
          </fieldset>
        {/each}
        <CaseFields {site} hint={t.exports.case.hint} bind:draft />
        <p class="small soft">{texts.text}</p>
      </Form>
    </div>
  {:else}<Head title={texts.title}><p>{texts.noRange}</p></Head>{/if}
</main>
