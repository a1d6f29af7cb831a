<!-- @component The frame of pages that need no session. -->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import Head from '../../components/Head.svelte';
  import Banner from '../../frame/Banner.svelte';
  import Brand from '../../frame/Brand.svelte';
  import ThemeSwitch from '../../frame/ThemeSwitch.svelte';

  let { title, text, children }: { title: string; text?: string; children: Snippet } = $props();
</script>

<svelte:head><title>{title} · Holdfast</title></svelte:head>

<header class="entrance"><Brand /><ThemeSwitch /></header>
<Banner />
<main id="main" class="stage narrow">
  <Head {title}>
    {#if text}<p>{text}</p>{/if}
  </Head>
  {@render children()}
</main>
