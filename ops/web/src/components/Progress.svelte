<script lang="ts">
  let { label, done, all }: { label: string; done: number; all: number } = $props();
  const percent = $derived(all ? Math.min(100, Math.max(0, (100 * done) / all)) : 0);
</script>

<div
  class="progress"
  role="progressbar"
  aria-label={label}
  aria-valuenow={Math.floor(percent)}
  style:--done="{percent}%"
>
  <i></i>
</div>
