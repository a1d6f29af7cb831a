<script lang="ts">
  import { type Schemas } from '../../lib/api';
  import { t } from '../../texts';

  import { toDraft } from './grants';

  let { grants }: { grants: Schemas['Grant'][] } = $props();
</script>

{#each grants.map(toDraft) as grant}<p>
    {t.accounts.grant(t.accounts.roles[grant.role], grant.scope, grant.where, grant.export)}
  </p>{/each}
