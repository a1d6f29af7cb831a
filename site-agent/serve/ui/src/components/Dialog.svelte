<!-- @component A modal dialog that is open while it is mounted. The browser traps the focus and handles Escape. -->
<script lang="ts">
  import type { Snippet } from 'svelte';

  let { title, onclose, children }: { title: string; onclose: () => void; children: Snippet } = $props();

  function open(dialog: HTMLDialogElement) {
    const opener = document.activeElement as HTMLElement | null;
    dialog.showModal();
    return () => opener?.focus();
  }
</script>

<dialog aria-label={title} {onclose} {@attach open}>
  <h2>{title}</h2>
  {@render children()}
</dialog>
