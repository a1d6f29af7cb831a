<script lang="ts">
  import { type Schemas } from '../../lib/api';
  import { fleet } from '../../lib/fleet.svelte';
  import { t } from '../../texts';

  import { toDraft } from './grants';

  let { grants, postsEvents }: { grants: Schemas['Grant'][]; postsEvents?: Schemas['Scope'] | null } = $props();

  function describe(of: Schemas['Scope']): string {
    const { scope, where } = toDraft({ role: 'viewer', scope: of });
    const names = typeof of === 'object' && 'sites' in of ? of.sites.map((site) => fleet.name(site)) : undefined;
    return t.accounts.where(scope, names?.join(', ') ?? where);
  }
</script>

{#each grants as grant}
  <p>
    {t.accounts.grant(
      t.accounts.roles[grant.role],
      describe(grant.scope) + t.accounts.limits(grant.limits?.cameras, grant.limits?.last_minutes),
      grant.export ?? false,
    )}
  </p>
{/each}
{#if postsEvents}<p>{t.events.postsEvents(describe(postsEvents), !grants.length)}</p>{/if}
