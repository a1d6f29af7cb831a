<!-- @component Says whether alarms sound in this browser, and changes that. -->
<script lang="ts">
  import Icon from '../components/Icon.svelte';
  import { t } from '../texts';
  import { alarmSound } from './alarm-sound.svelte';

  const isHeard = $derived(alarmSound.isOn && !alarmSound.isBlocked);
</script>

<button class="btn quiet" onclick={() => alarmSound.toggle()}>
  <Icon name="alarms" />{isHeard ? t.alarms.soundOff : t.alarms.soundOn}
</button>
