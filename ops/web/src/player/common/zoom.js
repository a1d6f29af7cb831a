// @ts-check
// A closer look at a picture.

const ZOOM_MAX = 12;
/** A pointer that moves further doesn't click. */
const CLICK_PX = 5;

/** Zooms by wheel or pinch, and moves by dragging. The style sheet applies `--zoom` to the picture in the frame. */
export class Zoom {
  #scale = 1;
  /** Where the picture's top left corner is, in shares of the frame. */
  #corner = [0, 0];
  /** @type {Map<number, PointerEvent>} */
  #pointers = new Map();
  #draggedPx = 0;
  #closed = new AbortController();

  /** @param {HTMLElement} frame */
  constructor(frame) {
    this.frame = frame;
    const { signal } = this.#closed;
    frame.addEventListener('wheel', (event) => this.#turn(event), { signal, passive: false });
    frame.addEventListener('pointerdown', (event) => this.#press(event), { signal });
    frame.addEventListener('dragstart', (event) => event.preventDefault(), { signal });
    frame.addEventListener('click', (event) => event.detail && this.#draggedPx > CLICK_PX && event.stopPropagation(), {
      signal,
      capture: true,
    });
    addEventListener('pointermove', (event) => this.#move(event), { signal });
    addEventListener('pointerup', (event) => this.#pointers.delete(event.pointerId), { signal });
    addEventListener('pointercancel', (event) => this.#pointers.delete(event.pointerId), { signal });
    this.#change(1, [0, 0]);
  }

  /** For a button: closer, closer, and back to the whole picture. */
  step() {
    this.#change(this.#scale < 4 ? 2 : 0, [0.5, 0.5]);
  }

  close() {
    this.#closed.abort();
    ['--zoom', 'touch-action'].forEach((name) => this.frame.style.removeProperty(name));
  }

  /** @param {WheelEvent} event */
  #turn(event) {
    // Over a whole picture, the page still scrolls down.
    if (this.#scale === 1 && event.deltaY >= 0) return;
    event.preventDefault();
    // A pinch on a touchpad comes as small turns with the control key.
    this.#change(Math.exp(-event.deltaY / (event.ctrlKey ? 100 : 300)), this.#middleOf([event]));
  }

  /** @param {PointerEvent} event */
  #press(event) {
    if (!this.#pointers.size) this.#draggedPx = 0;
    if (event.button === 0) this.#pointers.set(event.pointerId, event);
  }

  /** @param {PointerEvent} event */
  #move(event) {
    const [last, before] = [this.#pointers.get(event.pointerId), [...this.#pointers.values()]];
    if (!last) return;
    const after = [...this.#pointers.set(event.pointerId, event).values()];
    /** @type {(pair: PointerEvent[]) => number} */
    const distance = ([one, other = one]) => Math.hypot(one.clientX - other.clientX, one.clientY - other.clientY);
    this.#draggedPx += distance([last, event]);
    this.#change((distance(after) || 1) / (distance(before) || 1), this.#middleOf(before), this.#middleOf(after));
  }

  /** @param {MouseEvent[]} pointers */
  #middleOf([one, other = one]) {
    const { left, top, width, height } = this.frame.getBoundingClientRect();
    return [((one.clientX + other.clientX) / 2 - left) / width, ((one.clientY + other.clientY) / 2 - top) / height];
  }

  /**
   * What was at `from` is at `to` afterwards, as far as the picture still fills the frame.
   * @param {number} factor
   * @param {number[]} from
   */
  #change(factor, from, to = from) {
    const scale = Math.max(1, Math.min(ZOOM_MAX, this.#scale * factor));
    const moved = this.#corner.map((corner, axis) => to[axis] - ((from[axis] - corner) * scale) / this.#scale);
    [this.#scale, this.#corner] = [scale, moved.map((corner) => Math.max(1 - scale, Math.min(0, corner)))];
    this.frame.style.setProperty(
      '--zoom',
      `translate(${this.#corner.map((share) => `${share * 100}%`).join()}) scale(${scale})`,
    );
    this.frame.style.touchAction = scale > 1 ? 'none' : 'pan-y';
  }
}

/**
 * Lets an element fill the screen, or ends that. An iPhone gives no element its whole screen, so `data-filled` fills the window.
 * @param {HTMLElement} element
 */
export function fillScreen(element) {
  if (element.toggleAttribute('data-filled')) {
    element.onfullscreenchange = () => element.toggleAttribute('data-filled', document.fullscreenElement === element);
    element.requestFullscreen?.().catch(() => {});
  } else if (document.fullscreenElement) void document.exitFullscreen();
}
