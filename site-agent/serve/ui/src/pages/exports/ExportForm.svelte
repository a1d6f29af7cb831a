<!-- @component The selection lives in the address, so that it can be linked to. `children` is the field for the site. -->
<script lang="ts">
  import { splitList } from '../../lib/format';
  import type { Snippet } from 'svelte';
  import Bar from '../../components/Bar.svelte';
  import Icon from '../../components/Icon.svelte';
  import InstantField from '../../components/InstantField.svelte';
  import Loaded from '../../components/Loaded.svelte';
  import Previewed from '../../components/Previewed.svelte';
  import Refusal from '../../components/Refusal.svelte';
  import Still from '../../components/Still.svelte';
  import { api, ok, listCameras } from '../../lib/api';
  import { isPlayable, overlay } from '../../lib/bar';
  import { clock } from '../../lib/clock.svelte';
  import { fleet } from '../../lib/fleet.svelte';
  import { loadBars } from '../../lib/recent.svelte';
  import { Resource } from '../../lib/resource.svelte';
  import { router } from '../../lib/router.svelte';
  import { SECOND, MINUTE, formatClock, formatLength } from '../../lib/time';
  import { t } from '../../texts';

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
        {#if spans.value}
          <ul class="checks">
            {#each new Set(spans.value.map(({ state }) => state)) as state}
              <li class={{ no: !isPlayable(state) }}>
                <Icon name={isPlayable(state) ? 'check' : 'no'} />{t.exports.spans[state]}
              </li>
            {:else}<li><Icon name="check" />{t.exports.complete}</li>{/each}
          </ul>
        {/if}
      </div>
      <Previewed
        label={t.exports.start(chosen.length)}
        request={hasElsewhere && acceptsIncomplete ? { ...request, incomplete: true } : request}
        basis={hasElsewhere}
        send={(body, dry_run) =>
          ok(api.POST('/sites/{site}/exports', { params: { path: { site } }, body: { ...body, dry_run } }))}
        ondone={(answer) => router.go(`/exports/${answer.export?.id}`)}
      >
        {#if hasElsewhere}
          <label class="tick"><input type="checkbox" bind:checked={acceptsIncomplete} />{t.exports.anyway}</label>
        {/if}
      </Previewed>
    {/if}
  </section>
</div>
