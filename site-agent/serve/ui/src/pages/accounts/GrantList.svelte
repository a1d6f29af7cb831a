<script lang="ts">
  import { type Schemas } from '../../lib/api';
  import { t } from '../../texts';

  import { toDraft } from './grants';

  let { grants, postsEvents }: { grants: Schemas['Grant'][]; postsEvents?: Schemas['Scope'] | null } = $props();
</script>

{#each grants.map(toDraft) as grant}<p>
    {t.accounts.grant(t.accounts.roles[grant.role], t.accounts.where(grant.scope, grant.where), grant.export)}
  </p>{/each}
{#if postsEvents}
  {const { scope, where } = $derived(toDraft({ role: 'viewer', scope: postsEvents }))}
  <p>{t.events.postsEvents(t.accounts.where(scope, where), !grants.length)}</p>
{/if}
