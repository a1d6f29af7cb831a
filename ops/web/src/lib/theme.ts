const root = document.documentElement;

/** Follows the system unless the user has chosen a theme. A wall display can pin one with `?theme=dark`. */
export function applyTheme() {
  const chosen = new URLSearchParams(location.search).get('theme') ?? localStorage.getItem('theme');
  if (chosen === 'dark' || chosen === 'light') root.dataset.theme = chosen;
}

export function switchTheme() {
  root.dataset.theme = getComputedStyle(root).colorScheme === 'light' ? 'dark' : 'light';
  localStorage.setItem('theme', root.dataset.theme);
}
