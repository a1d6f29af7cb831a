<!-- @component Submits once at a time, and shows why if it is refused. -->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import { Task } from '../lib/resource.svelte';
  import { t } from '../texts';
  import Refusal from './Refusal.svelte';

  interface Props {
    label: string;
    submit: () => Promise<unknown>;
    oncancel?: () => void;
    cancelLabel?: string;
    disabled?: boolean;
    primary?: boolean;
    /** What the form would send. A refusal goes when it changes. */
    about?: string;
    children?: Snippet;
  }
  let {
    label,
    submit,
    oncancel,
    cancelLabel = t.common.cancel,
    disabled = false,
    primary = true,
    about,
    children,
  }: Props = $props();
  const task = new Task();
  $effect(() => {
    if (about !== undefined) task.error = undefined;
  });

  function onsubmit(event: SubmitEvent) {
    event.preventDefault();
    void task.run(submit);
  }
</script>

<form class="fields" aria-busy={task.busy} {onsubmit}>
  {@render children?.()}
  <Refusal error={task.error} />
  <div class="row">
    <button class={['btn', { primary }]} {disabled}>{label}</button>
    {#if oncancel}<button type="button" class="btn" onclick={oncancel}>{cancelLabel}</button>{/if}
    {#if task.busy}<span class="pending" role="status">{t.common.working}</span>{/if}
  </div>
</form>
