<script lang="ts">
  import type { HTMLInputAttributes } from 'svelte/elements';

  interface Props extends HTMLInputAttributes {
    label: string;
    hint?: string;
    /** Why the value can't be read. It replaces the hint. */
    problem?: string;
  }
  let { label, hint, problem, value = $bindable(), ...rest }: Props = $props();
  const note = $derived(problem ?? hint);
  const id = $props.id();
</script>

<div class="field">
  <label for={id}>{label}</label>
  <input
    {id}
    autocomplete="off"
    autocapitalize="none"
    aria-invalid={problem ? true : undefined}
    aria-describedby={note && `${id}-hint`}
    bind:value
    {...rest}
  />
  {#if note}<small id="{id}-hint" class={{ bad: problem }}>{note}</small>{/if}
</div>
