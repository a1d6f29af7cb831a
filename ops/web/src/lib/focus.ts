// Keeps the keyboard's place when the element that has the focus goes, as with a change of the page or of the camera.

const nameOf = (element: Element) => element.getAttribute('aria-label') ?? element.textContent?.trim();
const isUsable = (element: Element) => element.isConnected && !element.matches(':disabled');

/** The same control of the new view if there is exactly one, and else the page as a whole. */
function successorOf(lost: Element): HTMLElement | null {
  const main = document.querySelector<HTMLElement>('main');
  const isLike = (other: Element) => isUsable(other) && nameOf(other) === nameOf(lost);
  const alike = lost.matches('button, select')
    ? [...(main?.querySelectorAll<HTMLElement>(lost.tagName) ?? [])].filter(isLike)
    : [];
  if (alike.length === 1) return alike[0];
  main?.setAttribute('tabindex', '-1');
  return main;
}

/** Does that until the returned function is called. */
export function keepFocus(): () => void {
  let focused: Element | undefined;
  const note = (event: FocusEvent) => (focused = event.target instanceof Element ? event.target : undefined);
  const observer = new MutationObserver(() => {
    const isLost = document.activeElement === document.body || document.activeElement === focused;
    // A dialog looks after the focus itself.
    if (!focused || isUsable(focused) || !isLost || document.querySelector('[role=dialog]')) return;
    successorOf(focused)?.focus({ preventScroll: true });
  });
  addEventListener('focusin', note);
  observer.observe(document.body, { childList: true, subtree: true, attributeFilter: ['disabled'] });
  return () => {
    removeEventListener('focusin', note);
    observer.disconnect();
  };
}
