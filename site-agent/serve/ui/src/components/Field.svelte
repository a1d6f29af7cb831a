<script lang="ts">
  import type { HTMLInputAttributes } from 'svelte/elements';

  let { label, hint, value = $bindable(), ...rest }: { label: string; hint?: string } & HTMLInputAttributes = $props();
  const id = $props.id();
</script>

<div class="field">
  <label for={id}>{label}</label>
  <input {id} autocomplete="off" autocapitalize="none" aria-describedby={hint && `${id}-hint`} bind:value {...rest} />
  {#if hint}<small id="{id}-hint">{hint}</small>{/if}
</div>
