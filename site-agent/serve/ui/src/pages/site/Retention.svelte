<!-- @component For how long the hub keeps a site's footage, as one of the site's facts. -->
<script lang="ts">
  import { api, ok } from '../../lib/api';
  import { formatBytes } from '../../lib/format';
  import { Resource } from '../../lib/resource.svelte';
  import { DAY, formatLength } from '../../lib/time';
  import { t } from '../../texts';

  let { site }: { site: string } = $props();

  const list = new Resource(() => ok(api.GET('/retention')), { everyMs: 60_000 });
  const rules = $derived(list.value?.rules ?? []);
  // The default comes first.
  const applied = $derived(rules.filter((rule) => !rule.camera && (rule.site ?? site) === site).at(-1)?.applied);
  const ofCameras = $derived(rules.filter((rule) => rule.site === site && rule.camera).length);
  const limits = $derived(
    [
      applied?.keep_days_max && formatLength(applied.keep_days_max * DAY),
      applied?.keep_gb_max && t.retention.perCamera(formatBytes(applied.keep_gb_max * 1e9)),
    ].filter(Boolean),
  );
</script>

<div>
  <dt>{t.retention.title}</dt>
  <dd>
    {applied ? limits.join(', ') || t.retention.noLimit : t.common.unknown}
    {#if ofCameras}<small>{t.retention.otherCameras(ofCameras)}</small>{/if}
  </dd>
</div>
