<script lang="ts">
  import { BAR_CLASSES } from '../lib/bar';
  import { t } from '../texts';
</script>

<ul class="key">
  <li><i></i>{t.bar.recorded}</li>
  {#each ['standby', 'arriving', 'unknown', 'missing'] as const as state}<li>
      <i class={BAR_CLASSES[state]}></i>{state === 'arriving' ? t.bar.onlyAtSite : t.bar[state]}
    </li>{/each}
</ul>
