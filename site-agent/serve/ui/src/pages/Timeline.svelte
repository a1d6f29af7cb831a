<script lang="ts">
  import { t } from '../texts';
</script>

<main id="main"><h1>{t.timeline.title}</h1></main>
