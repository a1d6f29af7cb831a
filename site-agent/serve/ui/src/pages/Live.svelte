<script lang="ts">
  import { t } from '../texts';
</script>

<main id="main"><h1>{t.live.title}</h1></main>
