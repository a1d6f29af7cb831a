<script lang="ts">
  import Head from '../components/Head.svelte';
  import { t } from '../texts';

  let { title, text }: { title: string; text?: string } = $props();
</script>

<main id="main">
  <Head {title}><p>{text} <a href="/">{t.frame.toStart}</a></p></Head>
</main>
