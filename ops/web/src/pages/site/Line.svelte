<!-- @component What a site's line carries, with the button that accepts one that is too thin. -->
<script lang="ts">
  import Form from '../../components/Form.svelte';
  import { api, ok, sentence, type Schemas } from '../../lib/api';
  import { Resource } from '../../lib/resource.svelte';
  import { session } from '../../lib/session.svelte';
  import { t } from '../../texts';

  let { site, why, onchange }: { site: string; why?: Schemas['SiteExplanation']; onchange: () => unknown } = $props();

  const own = new Resource(() => (session.isHub ? undefined : ok(api.GET('/status'))), { everyMs: 5000 });
  const line = $derived(own.value?.role === 'site' ? own.value.line : why?.line);

  async function accept() {
    await ok(api.POST('/sites/{site}/actions', { params: { path: { site } }, body: { action: 'accept-line' } }));
    await onchange();
  }
</script>

{#if line?.description}
  <section aria-label={t.site.line}>
    <h2>{t.site.line}</h2>
    <p>{sentence(line.description)}</p>
    {#if line.needs_attention && session.isHub && session.may('administer', site)}
      <Form label={t.site.acceptLine} submit={accept}><p class="small soft">{t.site.acceptLineText}</p></Form>
    {/if}
  </section>
{/if}
