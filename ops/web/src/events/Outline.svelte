<script lang="ts">
  import type { Schemas } from '../lib/api';

  let { area }: { area: Schemas['Area'] } = $props();
</script>

<span
  class="outline"
  style:left="{area.x * 100}%"
  style:top="{area.y * 100}%"
  style:width="{area.width * 100}%"
  style:height="{area.height * 100}%"
></span>
