<!-- @component A button that says what it will do, and asks. -->
<script lang="ts">
  import Dialog from './Dialog.svelte';
  import Form from './Form.svelte';

  let { label, title, text, run }: { label: string; title: string; text: string; run: () => Promise<unknown> } =
    $props();
  let isOpen = $state(false);
  const close = () => (isOpen = false);
</script>

<button class="btn quiet" aria-label={title} onclick={() => (isOpen = true)}>{label}</button>
{#if isOpen}
  <Dialog {title} onclose={close}>
    <Form {label} submit={() => run().then(close)} oncancel={close}><p>{text}</p></Form>
  </Dialog>
{/if}
