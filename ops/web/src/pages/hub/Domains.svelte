<!-- @component What the loss of each failure domain would mean for the hub. -->
<script lang="ts">
  import Loaded from '../../components/Loaded.svelte';
  import { api, ok } from '../../lib/api';
  import { Resource } from '../../lib/resource.svelte';
  import { t } from '../../texts';
  import { footage, issuers, majority, standbys, type Answer } from './domains';

  const texts = t.hub.domains;
  const plan = new Resource(() => ok(api.GET('/plan', { params: { query: { lose: 0 } } })), { everyMs: 5000 });
</script>

{#snippet cell(label: string, answers: Answer[])}
  <td data-label={label}>
    {#each answers as { text, detail, isLoss } (text)}
      <span class="state {isLoss ? 'loses' : 'plain'}">{text}</span>
      {#if detail}<small>{detail}</small>{/if}
    {/each}
  </td>
{/snippet}

<section class="stack">
  <h2 id="domains">{texts.title}</h2>
  <Loaded of={plan}>
    {#snippet children({ domains, down })}
      {#if down.length}<p class="soft">{texts.down(down)}</p>{/if}
      <table class="list nodes" aria-labelledby="domains">
        <thead>
          <tr>
            <th>{texts.domain}</th><th>{texts.majority}</th><th>{texts.standbys}</th><th>{texts.issuers}</th>
            <th>{texts.footage}</th>
          </tr>
        </thead>
        <tbody>
          {#each domains as loss (loss.domain)}
            <tr>
              <td><span class="name">{loss.domain}</span><small>{texts.some(loss.lost)}</small></td>
              {@render cell(texts.majority, [majority(loss)])}
              {@render cell(texts.standbys, [standbys(loss)])}
              {@render cell(texts.issuers, [issuers(loss)])}
              {@render cell(texts.footage, footage(loss))}
            </tr>
          {/each}
        </tbody>
      </table>
    {/snippet}
  </Loaded>
</section>
