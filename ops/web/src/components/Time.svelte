<!-- @component A time of day with its zone unless that is the page's. -->
<script lang="ts">
  import { formatTime, offsetIfNeeded } from '../lib/time';

  let { us, zone }: { us: number; zone: string } = $props();
</script>

<time>{formatTime(us, zone)}<small>{offsetIfNeeded(us, zone)}</small></time>
