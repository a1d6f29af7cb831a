import { api, ApiError, ok, sentence, type Schemas } from '../lib/api';
import { clock } from '../lib/clock.svelte';
import { fleet } from '../lib/fleet.svelte';
import { session } from '../lib/session.svelte';
import { MINUTE } from '../lib/time';
import { t } from '../texts';
import { listEvents, type TypedEvent } from './events';

/** One that stands for an event has no id, and can't be acknowledged. */
export type Alarm = Omit<Schemas['Alarm'], 'id'> & { id?: number };

const WATCHED_EVERY_MS = 700;
const OTHERWISE_EVERY_MS = 10_000;
/** Events are listed for this long where the hub can't keep them as alarms. */
const LISTED_FOR = 15 * MINUTE;
/** A site's clock may be ahead. */
const AHEAD = 5 * MINUTE;
const EVENTS_MAX = 50;
/** At a site, which doesn't know the hub's rules. `dc-hub/alert/src/events/alarm_queue.rs` has the same. */
const USUAL_KINDS = ['intrusion', 'line_crossing', 'tamper', 'input', 'alarm', 'panic'];
const UNHEARD_STATES = ['recording_offline', 'dark', 'unknown'];

export const keyOfAlarm = ({ id, site, camera, start_us }: Alarm) => `${id}/${site}/${camera}/${start_us}`;

function alarmOf({ site, camera, kind, label, text, start_us }: TypedEvent): Alarm {
  return { site, camera, kind, label, text, start_us, last_us: start_us, count: 1, kinds: [kind] };
}

/** The alarms of all cameras that the user may watch, the newest first. */
class Alarms {
  /** `undefined` until they are known. */
  all = $state.raw<Alarm[]>();
  readonly open = $derived((this.all ?? []).filter(({ acknowledged }) => !acknowledged));
  /** Open alarms beyond those that are listed. */
  unlisted = $state(0);
  /** The kinds of events that can be alarms. */
  kinds = $state.raw(USUAL_KINDS);
  #trouble = $state('');
  #latest = 0;

  /** Keeps them up to date until the returned function is called, also in a hidden tab, since that can still sound. */
  follow(isWatched: boolean): () => void {
    let timer: ReturnType<typeof setTimeout> | undefined;
    let isOver = false;
    const repeat = async () => {
      await this.reload();
      // A search costs more than the hub's list.
      const everyMs = isWatched ? WATCHED_EVERY_MS * (session.isHub && !this.#trouble ? 1 : 3) : OTHERWISE_EVERY_MS;
      if (!isOver) timer = setTimeout(() => void repeat(), everyMs);
    };
    timer = setTimeout(() => void repeat());
    return () => {
      isOver = true;
      clearTimeout(timer);
    };
  }

  async reload() {
    const request = ++this.#latest;
    try {
      const list = session.isHub ? await ok(api.GET('/alarms')) : undefined;
      const kept = list?.alarms ?? [];
      const found = list && !list.trouble ? undefined : await this.#search(list?.kinds ?? USUAL_KINDS);
      if (request !== this.#latest) return;
      const isKept = (event: TypedEvent) =>
        kept.some(
          ({ site, camera, last_us }) => site === event.site && camera === event.camera && event.start_us <= last_us,
        );
      const all = [...(found?.events ?? []).filter((event) => !isKept(event)).map(alarmOf), ...kept];
      if (JSON.stringify(all) !== JSON.stringify(this.all)) this.all = all;
      this.unlisted = list ? list.open - kept.filter(({ acknowledged }) => !acknowledged).length : 0;
      if (list && list.kinds.join() !== this.kinds.join()) this.kinds = list.kinds;
      this.#trouble = [list?.trouble ?? '', ...(found?.elsewhere.slice(0, 3) ?? [])]
        .filter(Boolean)
        .map(sentence)
        .join(' ');
    } catch (error) {
      if (request === this.#latest) this.#trouble = ApiError.from(error).message;
    }
  }

  async acknowledge(id: number, note = '') {
    const alarm = String(id);
    await ok(api.POST('/alarms/{alarm}/acknowledgement', { params: { path: { alarm } }, body: { note } }));
    await this.reload();
  }

  /** Why there may be other alarms at this site, or at any, in sentences. */
  unseen(site: string): string {
    const unheard = (session.isHub ? (fleet.sites ?? []) : []).filter(
      (one) => (!site || one.site === site) && UNHEARD_STATES.includes(one.state) && !fleet.isUnjoined(one.site),
    );
    const names = unheard.map((one) => fleet.name(one.site));
    return [this.#trouble, names.length ? t.alarms.unheard(names) : ''].filter(Boolean).join(' ');
  }

  /** The open alarm with which a camera's picture is marked. */
  of(site: string, camera: string): Alarm | undefined {
    return this.open.find((alarm) => alarm.site === site && alarm.camera === camera);
  }

  #search(kinds: string[]) {
    const range = { fromUs: clock.nowUs() - LISTED_FOR, toUs: clock.nowUs() + AHEAD };
    return kinds.length ? listEvents({ ...range, kind: kinds.join(), limit: EVENTS_MAX }) : undefined;
  }
}

export const alarms = new Alarms();
