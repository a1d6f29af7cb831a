import { untrack } from 'svelte';
import { alarms, keyOfAlarm, type Alarm } from '../../events/alarms.svelte';

/** The alarm whose picture is open. A new alarm opens by itself, unless the guard is still busy with another. */
export class ChosenAlarm {
  #key = $state<string>();
  readonly alarm = $derived(alarms.all?.find((alarm) => keyOfAlarm(alarm) === this.#key));

  /** Call this while a page is set up. With `onlyNew`, the alarms that are open already stay shut. */
  constructor(open: () => Alarm[], { onlyNew = false } = {}) {
    let seen = onlyNew ? undefined : ([] as string[]);
    $effect(() => {
      if (!alarms.all) return;
      const keys = open().map(keyOfAlarm);
      const fresh = seen && keys.find((key) => !seen?.includes(key));
      const isBusy = untrack(() => this.alarm?.id !== undefined && !this.alarm.acknowledged);
      if (fresh && !isBusy) this.#key = fresh;
      seen = keys;
    });
  }

  choose(alarm?: Alarm) {
    this.#key = alarm && keyOfAlarm(alarm);
  }
}
