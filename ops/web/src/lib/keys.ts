/** False while the user types, holds a modifier or is in a dialog or menu. */
export function isShortcut(event: KeyboardEvent): boolean {
  const isBusy = (event.target as Element).closest('input, select, textarea, [role=dialog], [role=menu]');
  return !isBusy && !event.ctrlKey && !event.metaKey && !event.altKey;
}
