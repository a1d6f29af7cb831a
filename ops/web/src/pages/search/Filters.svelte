<!-- @component When, what kind and which words. -->
<script lang="ts">
  import Choice from '../../components/Choice.svelte';
  import Field from '../../components/Field.svelte';
  import InstantField from '../../components/InstantField.svelte';
  import { MOTION } from '../../events/events';
  import type { Query } from '../../lib/links';
  import { SECOND } from '../../lib/time';
  import { t } from '../../texts';
  import FieldNames from './FieldNames.svelte';
  import { HOURS, type SearchQuery } from './query';

  let { query, zone, onchange }: { query: SearchQuery; zone: string; onchange: (changes: Query) => void } = $props();

  const TYPING_MS = 350;
  /** No kind has a space in its name. */
  const [ALL_BUT_MOTION, OTHER] = ['all but motion', 'other kind'];
  const TIMES: [string, string][] = [...Object.entries(t.search.last), ['', t.search.between]];
  const KINDS: [string, string][] = [
    ['', t.search.allKinds],
    [ALL_BUT_MOTION, t.search.allButMotion],
    ...Object.entries({ ...t.events.kinds, ...t.search.tillKinds }),
    [OTHER, t.search.otherKind],
  ];

  let wantsOther = $state(false);
  const kind = $derived.by(() => {
    if (wantsOther || !KINDS.some(([known]) => known === query.kind)) return OTHER;
    return query.kind || (query.notKind ? ALL_BUT_MOTION : '');
  });

  function setKind(chosen: string) {
    wantsOther = chosen === OTHER;
    onchange({
      kind: chosen === ALL_BUT_MOTION || wantsOther ? null : chosen,
      not_kind: chosen === ALL_BUT_MOTION ? MOTION : null,
    });
  }

  function setHours(hours: string) {
    const [from, to] = [query.fromUs, query.toUs].map((us) => (hours ? null : Math.floor(us / SECOND) * SECOND));
    onchange({ hours: hours === HOURS ? null : hours, from, to });
  }

  let typed: Query = {};
  let typing: ReturnType<typeof setTimeout> | undefined;
  $effect(() => () => clearTimeout(typing));

  function type(changes: Query) {
    Object.assign(typed, changes);
    clearTimeout(typing);
    typing = setTimeout(() => {
      onchange(typed);
      typed = {};
    }, TYPING_MS);
  }

  // Unlike `query`, these change only with their own part of the address, so no other change undoes what is being typed.
  const text = $derived(query.text);
  const where = $derived(query.where);
  const otherKind = $derived(query.kind);

  let conditions = $state<HTMLElement>();

  /** Begins a condition, for the user to finish. */
  function addCondition(name: string) {
    const input = conditions?.querySelector('input');
    if (!input) return;
    input.value = [input.value.trim(), `${name} = `].filter(Boolean).join(', ');
    input.focus();
  }
</script>

<div class="two">
  <Choice label={t.search.time} options={TIMES} bind:value={() => query.hours, setHours} />
  <Choice label={t.search.kind} options={KINDS} bind:value={() => kind, setKind} />
</div>
{#if !query.hours}
  <InstantField label={t.common.from} us={query.fromUs} {zone} onchange={(from) => from && onchange({ from })} />
  <InstantField
    label={t.common.to}
    us={query.toUs}
    {zone}
    startUs={query.fromUs}
    onchange={(to) => to && onchange({ to })}
  />
{/if}
{#if kind === OTHER}
  <Field
    label={t.search.otherKindName}
    hint={t.search.otherKindHint}
    value={otherKind}
    oninput={(event) => {
      wantsOther = true;
      type({ kind: event.currentTarget.value.trim().toLowerCase() });
    }}
  />
{/if}
<Field
  label={t.search.text}
  type="search"
  value={text}
  oninput={(event) => type({ text: event.currentTarget.value })}
/>
<div class="field" bind:this={conditions}>
  <!-- Not while typing: half a condition is refused. -->
  <Field
    label={t.search.where}
    hint={t.search.whereHint}
    maxlength={1000}
    value={where}
    onchange={(event) => onchange({ where: event.currentTarget.value })}
  />
  <FieldNames {query} onpick={addCondition} />
</div>
