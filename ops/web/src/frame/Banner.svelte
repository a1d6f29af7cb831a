<!-- @component Says when the page can't be trusted, the hub can't act, or evidence is about to be deleted. -->
<script lang="ts">
  import { clock } from '../lib/clock.svelte';
  import { fleet } from '../lib/fleet.svelte';
  import { problems } from '../lib/problems.svelte';
  import { session } from '../lib/session.svelte';
  import { formatRecent } from '../lib/time';
  import { t } from '../texts';

  const text = $derived.by(() => {
    const since = session.silentSinceUs;
    if (since) return t.frame.silent(session.isHub, formatRecent(since, clock.tickUs, fleet.zone()));
    if (fleet.error && fleet.error.status !== 401) return t.frame.outdated(fleet.error.message);
    if (problems.value?.problems.some(({ kind }) => kind === 'no_majority')) return t.frame.noMajority;
  });
  const hasDeletion = $derived(problems.value?.problems.some(({ kind }) => kind === 'deletion_waits'));
</script>

{#if text}<p class="banner" role="alert"><span class="state loses">{text}</span></p>
{:else if hasDeletion}
  <p class="banner" role="alert">
    <span class="state loses">{t.deletions.banner}</span> <a href="/problems">{t.deletions.show}</a>
  </p>
{/if}
