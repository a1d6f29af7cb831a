import { count, number } from '../../lib/count';

const NAMED_MAX = 3;

export const alarms = {
  title: 'Alarms',
  headline: (open: number, mayLack: boolean) => {
    if (open) return `${count(open, 'alarm')} ${open === 1 ? 'is' : 'are'} open.`;
    return mayLack ? 'No alarm is known, but some may be missing.' : 'No alarm is open.';
  },
  kinds: (kinds: string[]) => (kinds.length ? `These can be alarms: ${kinds.join(', ')}.` : 'This hub has no alarms.'),
  all: (open: number) => (open > 1 ? `All ${number(open)} alarms` : 'All alarms'),
  unseen: (why: string) => `Alarms may be missing: ${why}`,
  unheard: (sites: string[]) =>
    `The hub does not hear ${sites.slice(0, NAMED_MAX).join(', ')}${
      sites.length > NAMED_MAX ? ` and ${number(sites.length - NAMED_MAX)} more` : ''
    }.`,
  chosen: 'The chosen alarm',
  open: 'Open',
  repeats: (events: number, last: string, kinds: string[]) =>
    `${count(events, 'event')}, the last ${last}: ${kinds.join(', ')}.`,
  again: 'Play again',
  note: 'Note for the other guards (optional)',
  acknowledge: 'Acknowledge',
  acknowledgeOf: (what: string, where: string) => `Acknowledge ${what} at ${where}`,
  acknowledged: (by: string, when: string) => `Acknowledged by ${by}, ${when}.`,
  soundOn: 'Let alarms sound',
  soundOff: 'Mute alarms',
};
