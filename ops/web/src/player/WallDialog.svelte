<!-- @component Which cameras a wall shows, and in which order. No camera stands for all. -->
<script lang="ts">
  import Dialog from '../components/Dialog.svelte';
  import Field from '../components/Field.svelte';
  import Icon from '../components/Icon.svelte';
  import { t } from '../texts';

  interface Props {
    /** By `site/camera`. */
    names: Map<string, string>;
    chosen: string[];
    onchange: (chosen: string[]) => void;
    onclose: () => void;
  }
  let { names, chosen, onchange, onclose }: Props = $props();

  const OFFERED_MAX = 50;
  /** They stand in the address. */
  const CHOSEN_MAX = 64;
  let typed = $state('');
  const others = $derived(
    [...names].filter(([id, name]) => !chosen.includes(id) && name.toLowerCase().includes(typed.trim().toLowerCase())),
  );
  const without = (id: string) => chosen.filter((other) => other !== id);
</script>

<Dialog title={t.live.choose} {onclose}>
  {#if names.size > 16}<Field label={t.search.narrow} type="search" bind:value={typed} />{/if}
  <ul class="wall-choice">
    {#each [...chosen, ...others.slice(0, OFFERED_MAX).map(([id]) => id)] as id, index (id)}
      {const checked = $derived(index < chosen.length)}
      <li>
        <label class="tick">
          <input
            type="checkbox"
            {checked}
            disabled={!checked && chosen.length >= CHOSEN_MAX}
            onchange={() => onchange(checked ? without(id) : [...chosen, id])}
          />{names.get(id)}
        </label>
        {#if checked && index > 0}
          <button
            class="btn only"
            aria-label={t.live.moveUp(names.get(id) ?? id)}
            onclick={() => onchange(without(id).toSpliced(index - 1, 0, id))}
          >
            <Icon name="back" />
          </button>
        {/if}
      </li>
    {/each}
  </ul>
  {#if others.length > OFFERED_MAX}<p class="soft small">{t.common.notListed(others.length - OFFERED_MAX)}</p>{/if}
  <p class="soft small">{t.live.chooseText(CHOSEN_MAX)}</p>
  <div class="row">
    <button class="btn primary" onclick={onclose}>{t.common.close}</button>
    {#if chosen.length}<button class="btn" onclick={() => onchange([])}>{t.search.allCameras}</button>{/if}
  </div>
</Dialog>
