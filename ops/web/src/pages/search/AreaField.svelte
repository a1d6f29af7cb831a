<!-- @component A rectangle that is drawn on a camera's picture with a mouse, a finger or the arrow keys. -->
<script lang="ts">
  import Still from '../../components/Still.svelte';
  import { between, cellAt, formatArea, MIDDLE, moved, readArea, resized, toArea, type Cell } from '../../events/area';
  import Outline from '../../events/Outline.svelte';
  import type { Schemas } from '../../lib/api';
  import { t } from '../../texts';

  interface Props {
    camera?: Schemas['Camera'];
    /** The time of the picture; by default a recent one. */
    atUs?: number;
    area: string;
    onchange: (area: string) => void;
  }
  let { camera, atUs, area, onchange }: Props = $props();

  const ARROWS: Record<string, Cell | undefined> = {
    ArrowLeft: { column: -1, row: 0 },
    ArrowRight: { column: 1, row: 0 },
    ArrowUp: { column: 0, row: -1 },
    ArrowDown: { column: 0, row: 1 },
  };

  const id = $props.id();
  let cells = $derived(readArea(area));
  let corner: Cell | undefined;

  function cellOf(event: PointerEvent & { currentTarget: Element }): Cell {
    const { left, top, width, height } = event.currentTarget.getBoundingClientRect();
    return cellAt((event.clientX - left) / width, (event.clientY - top) / height);
  }

  function onpointerdown(event: PointerEvent & { currentTarget: Element }) {
    if (event.button !== 0) return;
    event.currentTarget.setPointerCapture(event.pointerId);
    corner = cellOf(event);
    cells = between(corner, corner);
  }

  function onkeydown(event: KeyboardEvent) {
    const by = ARROWS[event.key];
    if (by && !event.altKey) cells = cells ? (event.shiftKey ? resized : moved)(cells, by) : MIDDLE;
    else if (event.key === 'Enter' || event.key === ' ') cells ??= MIDDLE;
    else if (event.key === 'Delete' || event.key === 'Backspace') cells = undefined;
    else return;
    event.preventDefault();
  }

  /** Only when the pointer or key is released, since each change is a search. */
  function commit() {
    corner = undefined;
    const drawn = cells ? formatArea(cells) : '';
    if (drawn !== area) onchange(drawn);
  }
</script>

<div class="field area">
  <span id="{id}-label">{t.search.area}</span>
  {#if camera}
    <Still site={camera.site} camera={camera.camera} {atUs}>
      <button
        type="button"
        class="whole-picture"
        aria-labelledby="{id}-label"
        aria-describedby="{id}-hint"
        {onpointerdown}
        onpointermove={(event) => corner && (cells = between(corner, cellOf(event)))}
        onpointerup={commit}
        onpointercancel={commit}
        {onkeydown}
        onkeyup={commit}
      >
        {#if cells}<Outline area={toArea(cells)} />{/if}
      </button>
    </Still>
    <small id="{id}-hint">{t.search.areaHint} <span class="keyboard">{t.search.areaKeys}</span></small>
  {:else}<small>{t.search.areaNeedsCamera}</small>{/if}
  <p class={['small', { 'only-read': camera || !cells }]} aria-live="polite">
    {cells ? t.search.cells(cells.left + 1, cells.right + 1, cells.top + 1, cells.bottom + 1) : t.search.wholePicture}
  </p>
  {#if area}<div>
      <button type="button" class="btn" onclick={() => onchange('')}>{t.search.wholePicture}</button>
    </div>{/if}
</div>
