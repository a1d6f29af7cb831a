<script lang="ts">
  let { error }: { error?: { message: string } } = $props();
</script>

{#if error}<p class="refusal" role="alert">{error.message}</p>{/if}
