/** False while the user types, holds a modifier or is in a dialog. */
export function isShortcut(event: KeyboardEvent): boolean {
  const isBusy = (event.target as Element).closest('input, select, textarea, dialog');
  return !isBusy && !event.ctrlKey && !event.metaKey && !event.altKey;
}
