<script lang="ts" generics="T">
  let {
    label,
    hint,
    options,
    value = $bindable(),
  }: { label: string; hint?: string; options: (readonly [T, string])[]; value: T } = $props();
  const id = $props.id();
</script>

<div class="field">
  <label for={id}>{label}</label>
  <select {id} aria-describedby={hint && `${id}-hint`} bind:value>
    {#each options as [option, text] (option)}<option value={option}>{text}</option>{/each}
  </select>
  {#if hint}<small id="{id}-hint">{hint}</small>{/if}
</div>
