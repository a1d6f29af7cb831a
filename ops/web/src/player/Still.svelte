<!-- @component A picture that the server decodes. While `url` keeps changing, only one request is under way. -->
<script lang="ts">
  let { url }: { url: string } = $props();

  /** Each picture costs the server a process and a line in the audit log. */
  const PAUSE_MS = 300;
  let src = $state<string>();
  let loading = false;
  let failed = $state(false);

  $effect(() => {
    const timer = setInterval(() => {
      if (!loading && src !== url) [src, loading] = [url, true];
    }, PAUSE_MS);
    return () => clearInterval(timer);
  });

  function settle(event: Event) {
    [loading, failed] = [false, event.type === 'error'];
  }
</script>

{#if src}<img {src} alt="" hidden={failed} onload={settle} onerror={settle} />{/if}
