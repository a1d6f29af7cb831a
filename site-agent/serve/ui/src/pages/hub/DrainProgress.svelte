<script lang="ts">
  import { api, ok, sentence } from '../../lib/api';
  import { formatBytes } from '../../lib/format';
  import { Resource } from '../../lib/resource.svelte';
  import { t } from '../../texts';

  let { name }: { name: string } = $props();

  const drain = new Resource(() => ok(api.GET('/nodes/{name}/drain', { params: { path: { name } } })), {
    everyMs: 2000,
  });
  // An earlier figure would say that it can be removed, which may no longer be true.
  const now = $derived(drain.error ? undefined : drain.value);
  const percent = $derived(now?.bytes_total ? Math.max(0, 100 * (1 - now.bytes_left / now.bytes_total)) : 0);
</script>

<p><span class="state {now?.done ? 'ok' : 'offline'}">{now?.done ? t.hub.drained : t.hub.draining}</span></p>
{#if now?.done}
  <small>{t.hub.removable}</small>
{:else if now}
  <div
    class="progress"
    role="progressbar"
    aria-label={t.hub.drainOf(name)}
    aria-valuenow={Math.floor(percent)}
    style:--done="{percent}%"
  >
    <i></i>
  </div>
  <small>{t.hub.toCopy(formatBytes(now.bytes_left), now.sites_left)} {sentence(now.waits_for)}</small>
{:else if drain.error}
  <small>{drain.error.message}</small>
{/if}
