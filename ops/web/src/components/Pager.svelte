<!-- @component Pages through a list that begins with the newest. The cursor is kept in the address. -->
<script lang="ts">
  import { href } from '../lib/links';
  import { router } from '../lib/router.svelte';
  import { t } from '../texts';

  let { next }: { next?: string | null } = $props();
  const at = (cursor?: string) => href(router.path, { ...Object.fromEntries(router.query), cursor });
</script>

<div class="row">
  {#if router.query.has('cursor')}<a class="btn" href={at()}>{t.common.newest}</a>{/if}
  {#if next}<a class="btn" href={at(next)}>{t.common.older}</a>{/if}
</div>
