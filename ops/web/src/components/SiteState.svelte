<script lang="ts">
  import { type Schemas } from '../lib/api';
  import { t } from '../texts';

  let { state }: { state: Schemas['SiteState'] } = $props();
  const SHAPES = {
    footage_missing: 'loses',
    dark: 'dark',
    unknown: 'unknown',
    on_standby: 'standby',
    recording_offline: 'offline',
    no_cameras: 'unknown',
    recording: 'plain',
  };
</script>

<span class="state {SHAPES[state]}">{t.states[state]}</span>
