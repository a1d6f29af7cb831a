<!-- @component A form that shows the server's dry run of a request, and can only send what was previewed. -->
<script lang="ts" generics="Request, Answer extends { message: string }">
  import type { Snippet } from 'svelte';
  import { Resource } from '../lib/resource.svelte';
  import { t } from '../texts';
  import Form from './Form.svelte';
  import Loaded from './Loaded.svelte';
  import Prose from './Prose.svelte';

  interface Props {
    label: string;
    /** `undefined` while the form is incomplete. */
    request: Request | undefined;
    send: (request: Request, dryRun: boolean) => Promise<Answer>;
    /** The state that the preview depends on. When it changes, the preview is made again. */
    basis?: unknown;
    ondone: (answer: Answer) => unknown;
    oncancel?: () => void;
    cancelLabel?: string;
    /** Something else is needed before it may be sent. */
    disabled?: boolean;
    children?: Snippet;
    /** More of the preview than its message. */
    details?: Snippet<[Answer]>;
  }
  let {
    label,
    request,
    send,
    basis,
    ondone,
    oncancel,
    cancelLabel,
    disabled = false,
    children,
    details,
  }: Props = $props();

  const TYPING_MS = 400;
  const key = $derived(request && JSON.stringify([request, basis]));
  const about = $derived(JSON.stringify(request ?? null));
  const preview = new Resource(() => (key ? dryRun() : undefined));
  let typing: ReturnType<typeof setTimeout>;
  $effect(() => () => clearTimeout(typing));

  async function dryRun() {
    clearTimeout(typing);
    await new Promise((resolve) => (typing = setTimeout(resolve, TYPING_MS)));
    return request && send(request, true);
  }
</script>

<Form
  {label}
  {oncancel}
  {cancelLabel}
  {about}
  disabled={disabled || !preview.value}
  submit={async () => request && ondone(await send(request, false))}
>
  {@render children?.()}
  {#if request}
    <div class="preview" aria-live="polite">
      <Loaded of={preview}>
        {#snippet children(answer)}
          <p class="weak">{t.common.preview}</p>
          {#each answer?.message.split('\n') ?? [] as line}<p><Prose text={line.replace(/^would: /, '')} /></p>{/each}
          {#if answer}{@render details?.(answer)}{/if}
        {/snippet}
      </Loaded>
    </div>
  {/if}
</Form>
