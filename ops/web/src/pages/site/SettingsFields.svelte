<script lang="ts">
  import Choice from '../../components/Choice.svelte';
  import Field from '../../components/Field.svelte';
  import Icon from '../../components/Icon.svelte';
  import type { Schemas } from '../../lib/api';
  import { session } from '../../lib/session.svelte';
  import { t } from '../../texts';
  import { describe, KEYS, toForm, type Key, type LimitForm, type SettingsForm, type SingleKey } from './settings';

  let { view, form = $bindable() }: { view: Schemas['SiteSettingsView']; form: SettingsForm } = $props();

  const MODES = ['live', 'scheduled', 'events', 'on_demand', 'never'];
  const TIERS = ['hot', 'warm', 'cold', 'none'];
  const CLASSES = Object.entries(t.settings.classes) as [LimitForm['class'], string][];
  const UNITS = Object.entries(t.settings.units) as [LimitForm['unit'], string][];
  const NEW_LIMIT: LimitForm = { class: 'backlog', from: '', to: '', amount: '', unit: 'rate_mbit_max' };
  /** Room at the hub is shared with the other sites. */
  const mayShare = $derived(session.may('administer'));
  const own = $derived(toForm(view.own));
  const combined = $derived(toForm(view.combined));
  const shown = $derived([
    'time_zone',
    'motion',
    'hours',
    ...(!mayShare
      ? ['keep_days_max']
      : own.keep_days_max === own.hub_keep_days_max
        ? ['keep_days_max', 'hub_keep_days_max']
        : []),
  ]);
  /** The site's own settings that are out of sight. */
  const folded = $derived(KEYS.filter((key) => !shown.includes(key) && describe(own, key)));
  const cameras = $derived(Object.keys(view.own.site?.cameras ?? {}).length);

  /** The hub tells a profile's value only while the site has none of its own. */
  function inherited(key: Key): string | undefined {
    const value = describe(own, key) ? '' : describe(combined, key);
    return value ? t.settings.inherited(value) : undefined;
  }
</script>

{#snippet text(key: SingleKey, hint?: string)}
  <Field label={t.settings.names[key]} hint={inherited(key) ?? hint} bind:value={form[key]} />
{/snippet}

{#snippet choice(key: SingleKey, values: string[])}
  <Choice
    label={t.settings.names[key]}
    options={[
      ['', inherited(key) ?? t.settings.notSet],
      ...values.map((value) => [value, t.settings.choices[value]] as const),
    ]}
    bind:value={form[key]}
  />
{/snippet}

{#snippet ownList(key: 'windows' | 'limits')}
  <div class="field">
    <label class="tick">
      <input type="checkbox" bind:checked={() => !!form[key], (isOwn) => (form[key] = isOwn ? [] : undefined)} />
      {t.settings.ownList(t.settings.names[key])}
    </label>
    {#if !form[key] && inherited(key)}<small>{inherited(key)}</small>{/if}
  </div>
{/snippet}

{#snippet remove(name: string, onclick: () => unknown)}
  <div>
    <button type="button" class="btn quiet" aria-label={t.common.removeOf(name)} {onclick}>{t.common.remove}</button>
  </div>
{/snippet}

{#snippet add(label: string, onclick: () => unknown)}
  <div><button type="button" class="btn quiet" {onclick}><Icon name="plus" />{label}</button></div>
{/snippet}

<p class="small soft">{t.settings.emptyText} {cameras ? t.settings.ofCameras(cameras) : ''}</p>
<div class="two">{@render text('time_zone', t.settings.zoneExample)}{@render choice('motion', ['on', 'off'])}</div>
{@render text('hours', t.settings.hoursHint)}
{#if mayShare}<Field
    label={t.settings.everywhere}
    hint={t.settings.everywhereHint}
    bind:value={
      () => (form.keep_days_max === form.hub_keep_days_max ? form.keep_days_max : ''),
      (days) => (form.keep_days_max = form.hub_keep_days_max = days)
    }
  />{:else}{@render text('keep_days_max')}{/if}

<!-- A browser can't point to a missing value in a part that is folded. -->
<details class="more" oninvalidcapture={(event) => (event.currentTarget.open = true)}>
  <summary>{t.settings.more(folded.length)}</summary>
  <div class="fields">
    <div class="two">
      {#if mayShare}{@render text('keep_days_max')}{/if}{@render text('keep_gb_max')}
    </div>
    {#if mayShare}<div class="two">
        {@render text('hub_keep_days_max', t.settings.orUnlimited)}{@render text(
          'hub_keep_gb_max',
          t.settings.orUnlimited,
        )}
      </div>{/if}
    <div class="two">{@render choice('replicate', MODES)}{@render choice('replicate_sub', MODES)}</div>
    {#if [form, combined].some( (one) => [one.replicate, one.replicate_sub].includes('events') ) || own.event_before_s || own.event_after_s}
      <div class="two">
        {@render text('event_before_s', t.settings.secondsHint)}{@render text('event_after_s', t.settings.secondsHint)}
      </div>
    {/if}
    {@render text('rate_mbit_max')}
    <div class="two">
      {@render choice('tier', TIERS)}{#if mayShare}{@render text('priority', t.settings.priorityHint)}{/if}
    </div>
    {#if mayShare}{@render text('uplink_mbit', t.settings.uplinkHint)}{/if}

    {@render ownList('windows')}
    {#if form.windows}
      {#each form.windows as window, index (window)}
        <fieldset class="fields grant" aria-label={t.settings.window(index + 1)}>
          <div class="two">
            <Field label={t.common.from} placeholder="22:00" required bind:value={window.from} />
            <Field label={t.common.to} placeholder="06:00" required bind:value={window.to} />
          </div>
          {@render remove(t.settings.window(index + 1), () => form.windows?.splice(index, 1))}
        </fieldset>
      {/each}
      {@render add(t.settings.addWindow, () => form.windows?.push({ from: '', to: '' }))}
    {/if}

    {@render ownList('limits')}
    {#if form.limits}
      {#each form.limits as limit, index (limit)}
        <fieldset class="fields grant" aria-label={t.settings.limit(index + 1)}>
          <div class="two">
            <Choice label={t.settings.traffic} options={CLASSES} bind:value={limit.class} />
            <Field label={t.settings.atMost} inputmode="decimal" required bind:value={limit.amount} />
            <Choice label={t.settings.unit} options={UNITS} bind:value={limit.unit} />
          </div>
          <div class="two">
            <Field label={t.common.from} placeholder="08:00" bind:value={limit.from} />
            <Field label={t.common.to} placeholder="20:00" bind:value={limit.to} />
          </div>
          {@render remove(t.settings.limit(index + 1), () => form.limits?.splice(index, 1))}
        </fieldset>
      {/each}
      {@render add(t.settings.addLimit, () => form.limits?.push({ ...NEW_LIMIT }))}
    {/if}
    {#if form.windows ?? form.limits}<p class="small soft">{t.settings.timesText}</p>{/if}
  </div>
</details>
