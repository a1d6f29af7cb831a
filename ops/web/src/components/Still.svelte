<!-- @component A camera's picture at `atUs`, or a recent one. Only pictures in view are asked for. -->
<script lang="ts" module>
  /** One at a time: each costs the server a decoder, and the browser one of its six connections. */
  let queue: Promise<unknown> = Promise.resolve();
  const watchers = new WeakMap<Element, (isInView: boolean) => void>();
  /** One for all, so that pictures which appear together are loaded in the order in which they stand. */
  const observer = new IntersectionObserver((entries) => {
    for (const { target, isIntersecting } of entries) watchers.get(target)?.(isIntersecting);
  });
</script>

<script lang="ts">
  import type { Snippet } from 'svelte';
  import { cameraUrl } from '../lib/api';
  import { clock } from '../lib/clock.svelte';
  import { fetchFromAnyNode } from '../lib/failover';
  import { href } from '../lib/links';
  import { session } from '../lib/session.svelte';
  import { momentOf, sight } from '../lib/sight.svelte';
  import { SECOND } from '../lib/time';
  import { t } from '../texts';

  interface Props {
    site: string;
    camera: string;
    atUs?: number;
    standby?: boolean;
    /** In pixels, at most. */
    width?: number;
    /** What stands there if there is no picture. */
    absent?: Snippet;
    children?: Snippet;
  }
  let { site, camera, atUs, standby = false, width = 480, absent, children }: Props = $props();

  const REFRESH = 20 * SECOND;
  const RETRY = 4 * SECOND;
  /** Newer footage may not have arrived. */
  const DELAY = 4 * SECOND;

  /** `null` if there is no picture. */
  let source = $state<string | null>();
  let naturalWidth = $state(0);
  let naturalHeight = $state(0);
  let isInView = $state(false);
  let recentUs = $state(clock.nowUs() - DELAY);
  const limit = $derived(sight.limitOn(momentOf({ site, camera }, atUs ?? recentUs)));
  const isForbidden = $derived(!!limit && (!!atUs || limit.kind === 'camera'));
  // The latest picture counts as live. The fragment only makes it another address.
  const url = $derived(
    !atUs && session.mayBeLiveOnly
      ? `${href(cameraUrl(site, camera, 'still'), { width, other_streams: 1 })}#${recentUs}`
      : href(cameraUrl(site, camera, 'still'), { at: atUs ?? recentUs, width, other_streams: 1 }),
  );
  let dueUs = Infinity;

  $effect(() => {
    if (clock.tickUs > dueUs && !document.hidden && !session.silentSinceUs) recentUs = clock.tickUs - DELAY;
  });

  $effect(() => {
    if (!isInView) return;
    if (isForbidden || !session.may('watch', site)) return void (source = null);
    const [wanted, request] = [url, new AbortController()];
    dueUs = Infinity;
    queue = queue.then(() => load(wanted, request.signal));
    return () => request.abort();
  });

  $effect(() => {
    const shown = source;
    if (shown) return () => URL.revokeObjectURL(shown);
  });

  async function load(url: string, signal: AbortSignal) {
    const picture = await fetchFromAnyNode(new Request(url, { signal }))
      .then((answer) => (answer.ok ? answer.blob() : null))
      .catch(() => null);
    if (signal.aborted) return;
    source = picture && URL.createObjectURL(picture);
    dueUs = clock.nowUs() + (picture ? REFRESH : RETRY);
  }

  function observe(element: Element) {
    watchers.set(element, (is) => (isInView = is));
    observer.observe(element);
    return () => observer.unobserve(element);
  }
</script>

<span
  class={['picture still', { standby }]}
  aria-busy={isInView && source === undefined}
  style:--ratio={naturalHeight ? naturalWidth / naturalHeight : undefined}
  {@attach observe}
>
  {#if source}<img src={source} alt="" bind:naturalWidth bind:naturalHeight />{:else if source === null}<small>
      {#if isForbidden}{t.sight.title}{:else if absent}{@render absent()}{:else}{t.common.noPicture}{/if}
    </small>{/if}
  {@render children?.()}
</span>
