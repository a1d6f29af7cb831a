<!-- @component The heading of a column of bars that end now. -->
<script lang="ts">
  import { formatLength } from '../lib/time';
  import { t } from '../texts';

  let { lengthUs }: { lengthUs: number } = $props();
</script>

<span class="hours"><span>{t.common.ago(formatLength(lengthUs))}</span><span>{t.common.now}</span></span>
