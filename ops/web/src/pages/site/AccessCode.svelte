<!-- @component Creates the user's code for a site, after saying where it can be used. -->
<script lang="ts">
  import Copyable from '../../components/Copyable.svelte';
  import Form from '../../components/Form.svelte';
  import Loaded from '../../components/Loaded.svelte';
  import Prose from '../../components/Prose.svelte';
  import { api, ok } from '../../lib/api';
  import { Resource } from '../../lib/resource.svelte';
  import { t } from '../../texts';

  let { site }: { site: string } = $props();

  const create = (dry_run: boolean) =>
    ok(api.POST('/sites/{site}/access-code', { params: { path: { site }, query: { dry_run } } }));
  const preview = new Resource(() => create(true));
  let code = $state<string | null>();
</script>

<Loaded of={preview}>
  {#snippet children({ reachable, advice })}
    {#if reachable === false}<p class="small"><span class="state loses">{t.site.codeUnusable}</span></p>{/if}
    <p class="small soft"><Prose text={advice} /></p>
    {#if code}
      <p class="small" role="status">{t.common.shownOnce}</p>
      <Copyable text={code} />
    {:else}
      <Form
        label={reachable === false ? t.site.createCodeAnyway : t.site.createCode}
        primary={reachable !== false}
        submit={async () => ({ code } = await create(false))}
      >
        <p class="small soft">{t.site.codeText}</p>
      </Form>
    {/if}
  {/snippet}
</Loaded>
