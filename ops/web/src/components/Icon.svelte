<script lang="ts">
  let { name }: { name: string } = $props();
</script>

<span class="i i-{name}" aria-hidden="true"></span>
