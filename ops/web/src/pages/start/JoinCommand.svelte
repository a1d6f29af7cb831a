<!-- @component A join command that has just been created, and how far it has come. -->
<script lang="ts">
  import Copyable from '../../components/Copyable.svelte';
  import Icon from '../../components/Icon.svelte';
  import Prose from '../../components/Prose.svelte';
  import type { Schemas } from '../../lib/api';
  import { fleet } from '../../lib/fleet.svelte';
  import { formatInstant } from '../../lib/time';
  import { t } from '../../texts';
  import type { Invitation } from './invitation';

  let { invitation, progress }: { invitation: Invitation; progress: Schemas['JoinTokenState'] } = $props();
</script>

<Copyable text="sudo {invitation.command}" />
<ul class="checks">
  <li><Icon name="check" />{t.join.validUntil(formatInstant(invitation.expires_us, fleet.zone()))}</li>
  {#each t.join.facts as fact (fact)}<li><Icon name="check" />{fact}</li>{/each}
  {#if invitation.urls.length}<li><Icon name="check" />{t.join.opened(invitation.urls)}</li>
  {:else}<li class="no"><Icon name="no" />{t.join.closed}</li>{/if}
</ul>
{#if invitation.message}<p class="soft small"><Prose text={invitation.message} /></p>{/if}
<div class="waits" role="status">
  <div>
    <b>{t.join.waiting(fleet.name(invitation.name))}</b>
    <p>{t.join.progress[progress]}</p>
  </div>
</div>
