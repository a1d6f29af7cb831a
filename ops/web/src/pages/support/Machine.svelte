<!-- @component The load, the memory, the temperature and the disks of a site's recorder. -->
<script lang="ts">
  import type { Schemas } from '../../lib/api';
  import { formatBytes } from '../../lib/format';
  import { t } from '../../texts';

  let { log }: { log: Schemas['RecorderLog'] } = $props();

  const { load, cores, available_memory_bytes, memory_bytes, temperature_c } = $derived(log.machine);
  const bytes = (count?: number | null) => (count == null ? t.common.unknown : formatBytes(count));
</script>

<dl class="facts">
  <div>
    <dt>{t.support.load}</dt>
    <dd>{load != null && cores ? t.support.loadOn(load.toFixed(2), cores) : t.common.unknown}</dd>
  </div>
  <div>
    <dt>{t.support.memory}</dt>
    <dd>{bytes(available_memory_bytes)} <small>{t.support.of(bytes(memory_bytes))}</small></dd>
  </div>
  <div>
    <dt>{t.support.temperature}</dt>
    <dd>{temperature_c == null ? t.support.noSensor : `${Math.round(temperature_c)} °C`}</dd>
  </div>
  {#each log.disks as { dir, in_use, free_bytes, detail }, index (index)}
    <div>
      <dt>{t.support.disk}</dt>
      <dd class={{ bad: !in_use || detail }}>
        {in_use ? t.support.free(bytes(free_bytes)) : t.support.notInUse}
        <small class="typed">{detail || dir}</small>
      </dd>
    </div>
  {/each}
</dl>
