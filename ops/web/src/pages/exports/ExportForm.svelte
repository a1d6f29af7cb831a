<!-- @component The selection lives in the address, so that it can be linked to. `children` is the field for the site. -->
<script lang="ts">
  import { splitList } from '../../lib/format';
  import type { Snippet } from 'svelte';
  import Bar from '../../components/Bar.svelte';
  import Choice from '../../components/Choice.svelte';
  import Icon from '../../components/Icon.svelte';
  import InstantField from '../../components/InstantField.svelte';
  import Loaded from '../../components/Loaded.svelte';
  import Previewed from '../../components/Previewed.svelte';
  import Refusal from '../../components/Refusal.svelte';
  import Still from '../../components/Still.svelte';
  import { listCameras, type Schemas } from '../../lib/api';
  import { isPlayable, overlay } from '../../lib/bar';
  import { clock } from '../../lib/clock.svelte';
  import { fleet } from '../../lib/fleet.svelte';
  import { loadBars } from '../../lib/recent.svelte';
  import { Resource } from '../../lib/resource.svelte';
  import { router } from '../../lib/router.svelte';
  import { session } from '../../lib/session.svelte';
  import { LOCAL_ZONE, MINUTE, SECOND, formatClock, formatLength, formatRange } from '../../lib/time';
  import { t } from '../../texts';
  import CaseFields from './CaseFields.svelte';
  import { emptyCase, orderExport, readCase } from './cases';

  let { site, children }: { site: string; children: Snippet } = $props();

  const defaultEndUs = Math.floor(clock.nowUs() / SECOND - 15) * SECOND;
  const zone = $derived(fleet.zone(site));
  const fromUs = $derived(instant('from') ?? defaultEndUs - 5 * MINUTE);
  const toUs = $derived(instant('to') ?? defaultEndUs);
  const chosen = $derived(splitList(router.query.get('cameras') ?? ''));
  const invalid = $state({ from: false, to: false });
  const isRange = $derived(fromUs < toUs && !invalid.from && !invalid.to);
  const request = $derived(isRange && chosen.length ? { cameras: chosen, from_us: fromUs, to_us: toUs } : undefined);

  const cameras = new Resource(() => listCameras(site));
  const spans = new Resource(
    () => request && loadBars(site, chosen, fromUs, toUs).then((bars) => overlay([...bars.values()])),
    // A hub node may go down or return meanwhile.
    { everyMs: 5000 },
  );

  const hasElsewhere = $derived(spans.value?.some(({ state }) => state === 'elsewhere') ?? false);
  let acceptsIncomplete = $state(false);

  let draft = $state(emptyCase());
  const { value: caseFields, problem } = $derived(readCase(draft, zone));

  // A recorder that was listed or chosen for other cameras or another range may have nothing of these.
  const selection = $derived(JSON.stringify(request));
  let listed = $state.raw<{ selection: string; recorders: Schemas['ExportRecorder'][] }>();
  let choice = $state.raw<{ selection: string; recorder: string }>();
  const recorders = $derived(listed && listed.selection === selection ? listed.recorders : []);
  const recorder = $derived(choice && choice.selection === selection ? choice.recorder : '');

  const newExport = $derived(
    request &&
      caseFields && {
        ...request,
        ...caseFields,
        recorder: recorder || undefined,
        incomplete: hasElsewhere && acceptsIncomplete,
        time_zone: LOCAL_ZONE,
      },
  );

  async function send(body: Schemas['NewExport'], dry_run: boolean) {
    const asked = selection;
    const answer = await orderExport(site, body, dry_run);
    if (asked === selection && !body.recorder) listed = { selection, recorders: answer.recorders ?? [] };
    return answer;
  }

  function instant(name: string) {
    const us = Math.round(Number(router.query.get(name)));
    return us > 0 && Number.isSafeInteger(us) ? us : undefined;
  }

  function setEnd(name: 'from' | 'to', us?: number) {
    invalid[name] = !us;
    if (us) router.setQuery({ [name]: us });
  }

  function toggle(camera: string) {
    router.setQuery({
      cameras: chosen.includes(camera) ? chosen.filter((other) => other !== camera) : [...chosen, camera],
    });
  }
</script>

<div class="split">
  <div class="form">
    {@render children()}
    <div class="two instants">
      <InstantField label={t.common.from} us={fromUs} {zone} onchange={(us) => setEnd('from', us)} />
      <InstantField label={t.common.to} us={toUs} {zone} startUs={fromUs} onchange={(us) => setEnd('to', us)} />
    </div>
    <fieldset class="field">
      <legend>{t.cameras.title}</legend>
      <Loaded of={cameras}>
        {#snippet children(list)}
          <div class="pickers">
            {#each list as { camera, name } (camera)}
              <label>
                <Still {site} {camera} atUs={toUs - SECOND}>
                  <input
                    type="checkbox"
                    aria-label={name || camera}
                    checked={chosen.includes(camera)}
                    onchange={() => toggle(camera)}
                  />
                  <span class="caption">{name || camera}</span>
                </Still>
              </label>
            {:else}<p class="soft">{t.site.noCameras}</p>{/each}
          </div>
        {/snippet}
      </Loaded>
    </fieldset>
    {#if recorders.length > 1 || recorder}
      <Choice
        label={t.exports.recorder.label}
        options={[
          ['', t.exports.recorder.all],
          ...recorders.map(
            ({ id, description, from_us, to_us }) =>
              [id, t.exports.recorder.only(description, formatRange(from_us, to_us, zone))] as const,
          ),
        ]}
        bind:value={() => recorder, (recorder) => (choice = { selection, recorder })}
      />
    {/if}
    <CaseFields {site} hint={t.exports.case.hint} bind:draft />
  </div>

  <section class="panel exported">
    <div class="stack">
      <h2>{t.exports.result}</h2>
      {#if request}
        <dl class="facts">
          <div>
            <dt>{t.exports.files}</dt>
            <dd>{t.exports.andChecker(chosen.length)}</dd>
          </div>
          <div>
            <dt>{t.common.length}</dt>
            <dd>{formatLength(toUs - fromUs)}</dd>
          </div>
        </dl>
      {:else}<p class="soft">{isRange ? t.exports.chooseCameras : t.exports.badRange}</p>{/if}
    </div>
    {#if request}
      <div>
        <div class="hours weak small">
          <span>{formatClock(fromUs, zone)}</span><span>{formatClock(toUs, zone)}</span>
        </div>
        <Bar spans={spans.value} {fromUs} {toUs} />
        <Refusal error={spans.error} />
        {#if recorder}
          <ul class="checks"><li class="no"><Icon name="no" />{t.exports.recorder.chosen}</li></ul>
        {:else if spans.value}
          <ul class="checks">
            {#each new Set(spans.value.map(({ state }) => state)) as state}
              <li class={{ no: !isPlayable(state) }}>
                <Icon name={isPlayable(state) ? 'check' : 'no'} />{session.isHub &&
                caseFields?.case &&
                (state === 'at_site' || state === 'arriving')
                  ? t.exports.fetched
                  : t.exports.spans[state]}
              </li>
            {:else}<li><Icon name="check" />{t.exports.complete}</li>{/each}
          </ul>
        {/if}
      </div>
      <Previewed
        label={t.exports.start(chosen.length)}
        request={newExport}
        basis={hasElsewhere}
        {send}
        ondone={(answer) => router.go(`/exports/${answer.export?.id}`)}
      >
        {#if hasElsewhere}
          <label class="tick"><input type="checkbox" bind:checked={acceptsIncomplete} />{t.exports.anyway}</label>
        {/if}
        {#if problem}<p class="soft" role="status">{problem}</p>{/if}
      </Previewed>
    {/if}
  </section>
</div>
