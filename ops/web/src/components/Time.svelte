<!-- @component A time of day with its zone. -->
<script lang="ts">
  import { formatOffset, formatTime } from '../lib/time';

  let { us, zone }: { us: number; zone: string } = $props();
</script>

<time>{formatTime(us, zone)} <small>{formatOffset(us, zone)}</small></time>
