// A site's settings as the texts of a form, and back.

import type { Schemas } from '../../lib/api';
import { t } from '../../texts';

export type Settings = Schemas['FleetSettings'];
/** What a preview shows of a dry run. */
export interface Plan extends Pick<
  Schemas['FleetPlan'],
  'notes' | 'deleted_at_hub' | 'deleted_at_sites' | 'unknown' | 'fewer_hours'
> {
  changes: Omit<Schemas['FleetChange'], 'action'>[];
}
export type Key = keyof typeof t.settings.names;
export type SingleKey = Exclude<Key, 'windows' | 'limits'>;

export interface LimitForm {
  class: Schemas['UploadClass'];
  from: string;
  to: string;
  amount: string;
  unit: keyof typeof t.settings.units;
}

/** An empty text is not set. So is a missing list, while an empty one replaces that of a profile. */
export interface SettingsForm extends Record<SingleKey, string> {
  windows?: Schemas['UploadWindow'][];
  limits?: LimitForm[];
}

export const KEYS = Object.keys(t.settings.names) as Key[];

export function toForm({
  site = {},
  hub_keep_days_max,
  hub_keep_gb_max,
  priority,
  uplink_mbit,
}: Settings): SettingsForm {
  const text = (value?: string | number | null) => String(value ?? '');
  return {
    time_zone: text(site.time_zone),
    hours: text(site.footage?.hours),
    keep_days_max: text(site.footage?.keep_days_max),
    keep_gb_max: text(site.footage?.keep_gb_max),
    hub_keep_days_max: text(hub_keep_days_max),
    hub_keep_gb_max: text(hub_keep_gb_max),
    replicate: text(site.footage?.replicate),
    replicate_sub: text(site.footage?.replicate_sub),
    motion: site.footage?.motion == null ? '' : site.footage.motion ? 'on' : 'off',
    event_before_s: text(site.footage?.event_before_s),
    event_after_s: text(site.footage?.event_after_s),
    rate_mbit_max: text(site.rate_mbit_max),
    tier: text(site.tier),
    priority: text(priority),
    uplink_mbit: text(uplink_mbit),
    windows: site.windows?.map((window) => ({ ...window })),
    limits: site.limits?.map((limit) => ({
      class: limit.class,
      from: text(limit.from),
      to: text(limit.to),
      amount: text(limit.percent_max ?? limit.rate_mbit_max),
      unit: limit.percent_max == null ? 'rate_mbit_max' : 'percent_max',
    })),
  };
}

/** `1,000` is refused, since it would keep one day of footage where a thousand may be meant. */
export function readNumber(typed: string, name: string): number {
  const text = typed.trim();
  if (!/^\d{1,9}([.,]\d+)?$/.test(text) || /^[1-9]\d{0,2}[.,]\d{3}$/.test(text))
    throw new Error(t.settings.notANumber(name));
  return Number(text.replace(',', '.'));
}

/** Keeps what the form doesn't show from `present`. Throws if a number can't be read; the server checks the rest. */
export function fromForm(form: SettingsForm, present: Settings): Settings {
  const stored = toForm(present);
  const text = (typed: string) => typed.trim() || null;
  // What the server has sent is not ambiguous.
  const read = (key: SingleKey) =>
    form[key] === stored[key] ? Number(form[key]) : readNumber(form[key], t.settings.names[key]);
  const number = (key: SingleKey) => (text(form[key]) ? read(key) : null);
  const atHub = (key: SingleKey) => (form[key].trim().toLowerCase() === 'unlimited' ? 'unlimited' : number(key));
  const amount = (typed: string, index: number) =>
    stored.limits?.some(({ amount }) => amount === typed)
      ? Number(typed)
      : readNumber(typed, t.settings.limit(index + 1));
  const seconds = (key: SingleKey) => {
    const value = number(key) ?? undefined;
    if (value && !(Number.isInteger(value) && value <= 600))
      throw new Error(t.settings.notSeconds(t.settings.names[key]));
    return value;
  };
  const priority = number('priority');
  if (priority !== null && !(Number.isInteger(priority) && priority <= 255)) throw new Error(t.settings.notAPriority);
  return {
    ...present,
    hub_keep_days_max: atHub('hub_keep_days_max'),
    hub_keep_gb_max: atHub('hub_keep_gb_max'),
    priority,
    uplink_mbit: number('uplink_mbit') ?? undefined,
    site: {
      ...present.site,
      time_zone: text(form.time_zone),
      footage: {
        ...present.site?.footage,
        keep_days_max: number('keep_days_max'),
        keep_gb_max: number('keep_gb_max'),
        hours: text(form.hours) ?? undefined,
        replicate: text(form.replicate),
        replicate_sub: text(form.replicate_sub),
        motion: form.motion ? form.motion === 'on' : undefined,
        event_before_s: seconds('event_before_s'),
        event_after_s: seconds('event_after_s'),
      },
      rate_mbit_max: number('rate_mbit_max'),
      tier: text(form.tier) as Schemas['SiteTier'] | null,
      windows: form.windows?.map(({ from, to }) => ({ from: from.trim(), to: to.trim() })) ?? null,
      limits:
        form.limits?.map((limit, index) => ({
          class: limit.class,
          from: text(limit.from),
          to: text(limit.to),
          [limit.unit]: amount(limit.amount, index),
        })) ?? null,
    },
  };
}

/** Empty if it is not set. */
export function describe(form: SettingsForm, key: Key): string {
  const list = (items?: string[]) => (items ? items.join('; ') || t.common.none : '');
  const limit = ({ class: traffic, amount, unit, from, to }: LimitForm) =>
    `${t.settings.classes[traffic]}: ${amount} ${t.settings.units[unit]}${from && `, ${from}–${to}`}`;
  if (key === 'windows') return list(form.windows?.map(({ from, to }) => `${from}–${to}`));
  if (key === 'limits') return list(form.limits?.map(limit));
  return t.settings.choices[form[key]] ?? form[key];
}

/** Whether the plan needs a tick: it may delete footage, or it narrows hours of recording. */
export function mayDelete(plan: Plan): boolean {
  return plan.deleted_at_hub.length + plan.deleted_at_sites.length + plan.unknown.length > 0;
}

/** Whether fewer hours of recording are all that the plan needs a tick for. */
export function onlyNarrowsHours(plan: Plan): boolean {
  return plan.deleted_at_hub.length + plan.deleted_at_sites.length + plan.unknown.length === plan.fewer_hours?.length;
}

/** The sentence beside that tick. */
export function consent(plan: Plan): string {
  return onlyNarrowsHours(plan) ? t.settings.acceptFewerHours : t.settings.accept;
}
