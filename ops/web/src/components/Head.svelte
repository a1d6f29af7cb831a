<!-- @component The top of a page: the one sentence that matters, what it rests on, and the page's buttons. -->
<script lang="ts">
  import type { Snippet } from 'svelte';

  interface Props {
    title: string;
    trail?: [text: string, to: string][];
    children?: Snippet;
    buttons?: Snippet;
  }
  let { title, trail, children, buttons }: Props = $props();
</script>

<div class="head">
  <div>
    {#if trail}<div class="trail">
        {#each trail as [text, to], index}{index ? ' / ' : ''}<a href={to}>{text}</a>{/each}
      </div>{/if}
    <h1>{title}</h1>
    {@render children?.()}
  </div>
  {#if buttons}<div class="row">{@render buttons()}</div>{/if}
</div>
