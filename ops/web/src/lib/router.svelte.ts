import { href, type Query } from './links';

class Router {
  #url = $state.raw(new URL(location.href));
  readonly path = $derived(this.#url.pathname);

  constructor() {
    addEventListener('popstate', () => (this.#url = new URL(location.href)));
    addEventListener('click', (event) => this.#follow(event));
  }

  get query(): URLSearchParams {
    return this.#url.searchParams;
  }

  go(to: string, { replace = false } = {}) {
    history[replace ? 'replaceState' : 'pushState'](null, '', to);
    this.#url = new URL(location.href);
    if (!replace) scrollTo(0, 0);
  }

  /** Changes some parameters without adding to the browser's history. */
  setQuery(changes: Query) {
    const present = Object.fromEntries(new URLSearchParams(location.search));
    this.go(href(location.pathname, { ...present, ...changes }), { replace: true });
  }

  #follow(event: MouseEvent) {
    if (event.defaultPrevented || event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return;
    const link = (event.target as Element).closest('a');
    const to = link?.getAttribute('href');
    if (!to?.startsWith('/') || to.startsWith('/api/') || link?.target) return;
    event.preventDefault();
    this.go(to);
  }
}

export const router = new Router();
