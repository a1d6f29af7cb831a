<!-- @component A choice of several from a list that may be long. Choosing none means all. -->
<script lang="ts">
  import { matcher } from '../../lib/matching';
  import { t } from '../../texts';

  interface Props {
    label: string;
    all: string;
    options: (readonly [id: string, name: string])[];
    chosen: string[];
    /** Shown instead of an empty list. */
    hint?: string;
    onchange: (chosen: string[]) => void;
  }
  let { label, all, options, chosen, hint, onchange }: Props = $props();

  const SHORT = 12;
  const LISTED_MAX = 100;

  let part = $state('');
  // What the address names can be unticked even if it isn't known.
  const unknown = $derived(chosen.filter((id) => !options.some(([known]) => known === id)));
  const names = $derived(new Map([...unknown.map((id) => [id, id] as const), ...options]));
  const matches = $derived(matcher(part));
  const matching = $derived([...names].filter((one) => matches(one.join(' '))));
  const toggle = (id: string) => onchange(chosen.includes(id) ? chosen.filter((one) => one !== id) : [...chosen, id]);
</script>

<fieldset class="field">
  <legend>{label}</legend>
  <details class="several">
    <summary>{chosen.map((id) => names.get(id)).join(', ') || all}</summary>
    {#if names.size > SHORT}<input
        type="search"
        aria-label={t.search.narrow}
        placeholder={t.search.narrow}
        bind:value={part}
      />{/if}
    <div>
      {#each matching.slice(0, LISTED_MAX) as [id, name] (id)}
        <label class="tick">
          <input type="checkbox" checked={chosen.includes(id)} onchange={() => toggle(id)} />{name}
        </label>
      {:else}<small>{hint ?? t.common.noMatch}</small>{/each}
      {#if matching.length > LISTED_MAX}<small>{t.common.notListed(matching.length - LISTED_MAX)}</small>{/if}
    </div>
  </details>
</fieldset>
