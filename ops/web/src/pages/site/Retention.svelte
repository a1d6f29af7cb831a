<!-- @component For how long the hub keeps a site's footage, as one of the site's facts. -->
<script lang="ts">
  import { api, ok } from '../../lib/api';
  import { Resource } from '../../lib/resource.svelte';
  import { t } from '../../texts';
  import { appliedTo, describeLimits } from './retention';

  let { site }: { site: string } = $props();

  const list = new Resource(() => ok(api.GET('/retention')), { everyMs: 60_000 });
  const rules = $derived(list.value?.rules ?? []);
  const ofCameras = $derived(rules.filter((rule) => rule.site === site && rule.camera).length);
</script>

<div>
  <dt>{t.retention.title}</dt>
  <dd>
    {describeLimits(appliedTo(rules, site))}
    {#if ofCameras}<small>{t.retention.otherCameras(ofCameras)}</small>{/if}
  </dd>
</div>
