// What the browser keeps for an account. A browser may refuse that, and then it is only forgotten.

import { session } from './session.svelte';

type Place = 'localStorage' | 'sessionStorage';
const keyOf = (name: string) => `${session.user?.name}: ${name}`;

export function recall<T>(place: Place, name: string): T | undefined {
  try {
    return (JSON.parse(globalThis[place].getItem(keyOf(name)) ?? 'null') as T) ?? undefined;
  } catch {
    return undefined;
  }
}

export function remember(place: Place, name: string, value: unknown) {
  try {
    globalThis[place].setItem(keyOf(name), JSON.stringify(value));
  } catch {
    // See above.
  }
}
