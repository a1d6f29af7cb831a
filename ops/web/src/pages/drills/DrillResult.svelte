<script lang="ts">
  import { t } from '../../texts';

  let { passed }: { passed?: boolean | null } = $props();
</script>

<span class={['state', passed ? 'ok' : passed === false ? 'loses' : 'unknown']}>{t.drills.result(passed)}</span>
