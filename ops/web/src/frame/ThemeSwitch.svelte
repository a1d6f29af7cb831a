<script lang="ts">
  import { switchTheme } from '../lib/theme';
  import Icon from '../components/Icon.svelte';
  import { t } from '../texts';
</script>

<button class="btn quiet only" aria-label={t.frame.theme} title={t.frame.theme} onclick={switchTheme}>
  <Icon name="theme" />
</button>
