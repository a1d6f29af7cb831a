import { untrack } from 'svelte';
import { ApiError } from './api';

/**
 * Data that a component loads. It starts over when state changes that `load` reads before its first `await`.
 * If a refresh fails, the last value stays. `load` returns `undefined` while there is nothing to ask for.
 */
export class Resource<T> {
  value = $state.raw<T>();
  error = $state.raw<ApiError>();
  readonly #load: () => Promise<T> | undefined;
  #latest = 0;
  #loading = false;

  constructor(
    load: () => Promise<T> | undefined,
    { everyMs, until }: { everyMs?: number; until?: (value: NoInfer<T>) => boolean } = {},
  ) {
    this.#load = load;
    $effect(() => {
      this.value = this.error = undefined;
      void this.#accept(load());
      if (!everyMs) return;
      const isFinal = () => this.value !== undefined && until?.(this.value);
      const timer = setInterval(() => document.hidden || this.#loading || isFinal() || this.reload(), everyMs);
      return () => clearInterval(timer);
    });
  }

  readonly reload = () => this.#accept(untrack(this.#load));

  async #accept(answer: Promise<T> | undefined) {
    const request = ++this.#latest;
    this.#loading = true;
    const [result] = await Promise.allSettled([answer]);
    if (request !== this.#latest) return;
    this.#loading = false;
    this.error = result.status === 'rejected' ? ApiError.from(result.reason) : undefined;
    if (result.status === 'fulfilled') this.value = result.value;
  }
}

/** Something the user has asked for, which runs once at a time and may be refused. */
export class Task {
  busy = $state(false);
  error = $state.raw<ApiError>();

  async run(work: () => Promise<unknown>) {
    if (this.busy) return;
    this.busy = true;
    this.error = undefined;
    try {
      await work();
    } catch (error) {
      this.error = ApiError.from(error);
    } finally {
      this.busy = false;
    }
  }
}
