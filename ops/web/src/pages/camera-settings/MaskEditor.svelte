<!-- @component Rectangles on a camera's picture, which are drawn with a mouse, a finger or the arrow keys. -->
<script lang="ts">
  import { tick, type Snippet } from 'svelte';
  import Icon from '../../components/Icon.svelte';
  import { t } from '../../texts';
  import { between, MASKS_MAX, MIDDLE, moved, resized, type Mask, type Point } from './masks';

  interface Props {
    /** The picture, with the layer of masks inside it. */
    behind: Snippet<[Snippet]>;
    hint: string;
    masks: Mask[];
    onchange: (masks: Mask[]) => void;
  }
  let { behind, hint, masks, onchange }: Props = $props();

  const STEP = 0.02;
  const ARROWS: Record<string, Point | undefined> = {
    ArrowLeft: [-STEP, 0],
    ArrowRight: [STEP, 0],
    ArrowUp: [0, -STEP],
    ArrowDown: [0, STEP],
  };

  const id = $props.id();
  let picture: HTMLElement;
  let adder: HTMLElement;
  let chosen = $state<number>();
  /** While a pointer is down: the mask that it changes, what that is now, and what it would be at a point. */
  let drag = $state.raw<{ pointer: number; index: number; mask?: Mask; at: (point: Point) => Mask | undefined }>();
  const shown = $derived(drag?.mask ? masks.toSpliced(drag.index, 1, drag.mask) : masks);
  const isFull = $derived(masks.length >= MASKS_MAX);
  const percent = (share: number) => Math.round(share * 100);

  function pointOf({ clientX, clientY }: PointerEvent): Point {
    const { left, top, width, height } = picture.getBoundingClientRect();
    return [(clientX - left) / width, (clientY - top) / height];
  }

  function grasp(event: PointerEvent, index: number, change?: typeof moved) {
    event.stopPropagation();
    if (event.button !== 0 || drag || (!change && isFull)) return;
    picture.setPointerCapture(event.pointerId);
    const [from, before] = [pointOf(event), masks[index]];
    const at = (to: Point) => (change ? change(before, [to[0] - from[0], to[1] - from[1]]) : between(from, to));
    drag = { pointer: event.pointerId, index, at };
    chosen = change && index;
  }

  function onpointermove(event: PointerEvent) {
    if (drag?.pointer === event.pointerId) drag = { ...drag, mask: drag.at(pointOf(event)) };
  }

  function onpointerup(event: PointerEvent) {
    if (drag?.pointer !== event.pointerId) return;
    if (drag.mask) void change(shown, drag.index);
    drag = undefined;
  }

  async function change(changed: Mask[], index?: number) {
    onchange(changed);
    chosen = index;
    await tick();
    (index === undefined ? adder : picture.querySelectorAll('button')[index])?.focus({ preventScroll: true });
  }

  function onkeydown(event: KeyboardEvent, index: number) {
    const by = ARROWS[event.key];
    if (by && !event.altKey) onchange(masks.with(index, (event.shiftKey ? resized : moved)(masks[index], by)));
    else if (event.key === 'Delete' || event.key === 'Backspace') void change(masks.toSpliced(index, 1));
    else return;
    event.preventDefault();
  }
</script>

<div class="field masks" role="group" aria-labelledby="{id}-label">
  <span id="{id}-label">{t.cameraSettings.masks}</span>
  {#snippet layer()}
    <span
      class="whole-picture"
      role="presentation"
      onpointerdown={(event) => grasp(event, masks.length)}
      {onpointermove}
      {onpointerup}
      onpointercancel={() => (drag = undefined)}
      bind:this={picture}
    >
      {#each shown as mask, index (index)}
        <button
          type="button"
          class={['mask', { picked: index === chosen }]}
          aria-label={t.cameraSettings.mask(index + 1, mask.map(percent))}
          aria-describedby="{id}-keys"
          style:left="{mask[0] * 100}%"
          style:top="{mask[1] * 100}%"
          style:width="{mask[2] * 100}%"
          style:height="{mask[3] * 100}%"
          onfocus={() => (chosen = index)}
          onpointerdown={(event) => grasp(event, index, moved)}
          onkeydown={(event) => onkeydown(event, index)}
        >
          <b>{index + 1}</b>
          <i role="presentation" onpointerdown={(event) => grasp(event, index, resized)}></i>
        </button>
      {/each}
    </span>
  {/snippet}
  {@render behind(layer)}
  <small>
    {hint}
    <span id="{id}-keys" class="keyboard">{t.cameraSettings.maskKeys}</span>
  </small>
  <div class="row">
    <button
      type="button"
      class="btn"
      disabled={isFull}
      onclick={() => change([...masks, MIDDLE], masks.length)}
      bind:this={adder}
    >
      <Icon name="plus" />{t.cameraSettings.addMask}
    </button>
    {#if chosen !== undefined && masks[chosen]}
      {const index = $derived(chosen)}
      <button type="button" class="btn quiet" onclick={() => change(masks.toSpliced(index, 1))}>
        {t.cameraSettings.removeMask(index + 1)}
      </button>
    {/if}
    {#if isFull}<small>{t.cameraSettings.masksFull(MASKS_MAX)}</small>{/if}
  </div>
</div>
