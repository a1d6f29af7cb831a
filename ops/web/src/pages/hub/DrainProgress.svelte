<script lang="ts">
  import Progress from '../../components/Progress.svelte';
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
</script>

<p><span class="state {now?.done ? 'ok' : 'offline'}">{now?.done ? t.hub.drained : t.hub.draining}</span></p>
{#if now?.done}
  <small>{t.hub.removable}</small>
{:else if now}
  <Progress label={t.hub.drainOf(name)} done={now.bytes_total - now.bytes_left} all={now.bytes_total} />
  <small>{t.hub.toCopy(formatBytes(now.bytes_left), now.sites_left)} {sentence(now.waits_for)}</small>
{:else if drain.error}
  <small>{drain.error.message}</small>
{/if}
