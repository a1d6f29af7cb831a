<script lang="ts" generics="T">
  let {
    label,
    options,
    value = $bindable(),
  }: { label: string; options: (readonly [T, string])[]; value: T } = $props();
  const id = $props.id();
</script>

<div class="field">
  <label for={id}>{label}</label>
  <select {id} bind:value>
    {#each options as [option, text] (option)}<option value={option}>{text}</option>{/each}
  </select>
</div>
