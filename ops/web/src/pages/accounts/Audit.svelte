<script lang="ts">
  import Choice from '../../components/Choice.svelte';
  import Field from '../../components/Field.svelte';
  import Head from '../../components/Head.svelte';
  import Loaded from '../../components/Loaded.svelte';
  import Pager from '../../components/Pager.svelte';
  import Refusal from '../../components/Refusal.svelte';
  import { api, listCameras, ok, type Schemas } from '../../lib/api';
  import { cameraNames } from '../../lib/camera-names.svelte';
  import { fleet } from '../../lib/fleet.svelte';
  import { href } from '../../lib/links';
  import { Resource } from '../../lib/resource.svelte';
  import { router } from '../../lib/router.svelte';
  import { dayRange, formatInstant, formatRange, MINUTE, SECOND, toDay } from '../../lib/time';
  import { t } from '../../texts';
  import { untrack } from 'svelte';
  import { clock } from '../../lib/clock.svelte';
  import { readInstant } from '../../lib/typed';

  /** As `action`: everything. Without one, the still pictures that every page shows are left out. */
  const ALL = 'all';

  const filter = $derived(Object.fromEntries(router.query));
  const zone = $derived(fleet.zone(filter.site));
  const moment = $derived.by(() => {
    const nowUs = untrack(() => clock.nowUs());
    return filter.footage
      ? readInstant(filter.footage, { zone, nowUs, day: toDay(nowUs, zone), isDayChosen: false })
      : undefined;
  });
  const cameras = new Resource(() => (filter.site ? listCameras(filter.site) : undefined));
  const page = new Resource(() => {
    const { who, site, camera, outcome, cursor, day } = filter;
    const [from, to] = (day ? dayRange(day, zone) : undefined)?.map(String) ?? [];
    const action = filter.action === ALL ? undefined : filter.action;
    // A time without seconds stands for its whole minute.
    const length = /:\d\d:/.test(filter.footage) ? SECOND : MINUTE;
    const [footage_from, footage_to] = moment?.value ? [moment.value, moment.value + length].map(String) : [];
    const query = {
      who,
      site,
      camera,
      footage_from,
      footage_to,
      action,
      without_stills: !filter.action,
      outcome,
      cursor,
      from,
      to,
      limit: 50,
    };
    return ok(api.GET('/audit', { params: { query } }));
  });
  const set = (name: string, value: string) => router.setQuery({ [name]: value, cursor: null });
  const isPreview = ({ outcome, detail }: Schemas['AuditRecord']) =>
    outcome === 'done' && /^(would[: ]|dry run:)/.test(detail);
  const all = ['', t.common.all] as const;
</script>

<main id="main">
  <Head title={t.audit.title}><p>{t.audit.text}</p></Head>
  <div class="two">
    <Field
      label={t.common.who}
      value={filter.who ?? ''}
      onchange={(event) => set('who', event.currentTarget.value.trim())}
    />
    <Choice
      label={t.common.site}
      options={[all, ...fleet.options]}
      bind:value={() => filter.site ?? '', (site) => router.setQuery({ site, camera: null, cursor: null })}
    />
    {#if filter.site}<Choice
        label={t.common.camera}
        options={[all, ...(cameras.value ?? []).map(({ camera, name }) => [camera, name || camera] as const)]}
        bind:value={() => filter.camera ?? '', (camera) => set('camera', camera)}
      />{/if}
    <Field
      label={t.audit.footage}
      hint={t.audit.footageHint}
      problem={moment?.problem}
      value={filter.footage ?? ''}
      onchange={(event) => set('footage', event.currentTarget.value.trim())}
    />
    <Choice
      label={t.audit.action}
      options={[['', t.audit.withoutStills], [ALL, t.common.all], ...Object.entries(t.audit.actions)]}
      bind:value={() => filter.action ?? '', (action) => set('action', action)}
    />
    <Choice
      label={t.common.result}
      options={[all, ...Object.entries(t.audit.outcomes)]}
      bind:value={() => filter.outcome ?? '', (outcome) => set('outcome', outcome)}
    />
    <Field
      label={t.audit.day(zone)}
      type="date"
      value={filter.day ?? ''}
      onchange={(event) => set('day', event.currentTarget.value)}
    />
  </div>
  {#if !filter.action}
    <p class="soft small">
      {t.audit.stillsLeftOut}
      <a href={href('/audit', { ...filter, action: ALL, cursor: null })}>{t.audit.showStills}</a>
    </p>
  {/if}
  <Loaded of={page}>
    {#snippet children({ records, next, broken, missing })}
      {#if broken.length}<Refusal
          error={{ message: t.audit.broken(broken.map(({ log, number }) => `${log} #${number}`)) }}
        />{/if}
      {#if missing?.length}<p><b>{t.audit.missing(missing)}</b></p>{/if}
      <table class="list">
        <thead>
          <tr>
            <th>{t.common.when}</th><th>{t.common.who}</th><th>{t.audit.action}</th><th>{t.gaps.where}</th><th>
              {t.common.result}
            </th>
          </tr>
        </thead>
        <tbody>
          {#each records as record}
            <tr>
              <td class="whole-line">{formatInstant(record.at_us, zone)}</td>
              <td class="whole-line"><b>{record.who}</b> <span class="weak">{record.from}</span></td>
              <td>
                {t.audit.describe(record.action)}
                <small class="typed">{record.detail}</small>
                {#if record.reported_by}<small>
                    {t.audit.reported(
                      fleet.name(record.reported_by),
                      formatInstant(record.happened_us ?? record.at_us, zone),
                    )}
                  </small>{/if}
                {#if record.open}<small>{t.audit.open}</small>{/if}
                {#if record.footage_from_us && record.footage_to_us}
                  <small>{formatRange(record.footage_from_us, record.footage_to_us, fleet.zone(record.site))}</small>
                {/if}
              </td>
              <td class="whole-line">
                {[record.site && fleet.name(record.site), record.camera && cameraNames.of(record.site, record.camera)]
                  .filter(Boolean)
                  .join(' / ')}
              </td>
              <td>
                <span class={['state', record.outcome === 'done' ? 'ok plain' : 'dark']}>
                  {isPreview(record) ? t.audit.preview : t.audit.outcomes[record.outcome]}
                </span>
              </td>
            </tr>
          {:else}<tr><td class="soft" colspan="5">{t.common.noMatch}</td></tr>{/each}
        </tbody>
      </table>
      <Pager {next} />
    {/snippet}
  </Loaded>
</main>
