/** Less movement is a click. */
const SLOP_PX = 4;

/** Follows a pressed pointer until it is released, also outside the element. */
export function drag(down: PointerEvent, onmove: (event: PointerEvent) => void, onclick?: () => void) {
  if (down.button !== 0) return;
  const released = new AbortController();
  const { signal } = released;
  let moved = false;
  const move = (event: PointerEvent) => {
    moved ||= Math.abs(event.clientX - down.clientX) > SLOP_PX;
    if (moved) onmove(event);
  };
  const release = (event: PointerEvent) => {
    released.abort();
    if (!moved && event.type === 'pointerup') onclick?.();
  };
  addEventListener('pointermove', move, { signal });
  addEventListener('pointerup', release, { signal });
  addEventListener('pointercancel', release, { signal });
}

/** Where the pointer is: 0 at the element's left edge, 1 at its right. */
export function shareAt(event: MouseEvent, element: Element): number {
  const { left, width } = element.getBoundingClientRect();
  return Math.max(0, Math.min(1, (event.clientX - left) / width));
}
