// Footage that the site's own recorder didn't make, and the cameras' cards.

import { number } from '../lib/count';

const bound = (us: number) => `${number(Math.ceil(us / 1000))} ms`;

export const sources = {
  marks: { standby: 'Standby', partner: 'Partner', card: 'Camera’s card' },
  bar: { partner: 'From the partner', card: 'From the camera’s card' },
  exported: {
    partner: 'Includes footage from the partner.',
    card: 'Includes footage from the camera’s card.',
  },
  timeError: (us: number) => `its time may be off by ${bound(us)}`,
  within: (us: number) => `± ${bound(us)}`,
  card: {
    none: 'No card',
    working: (reach?: string) => (reach ? `Card reaches back ${reach}` : 'Card works'),
    empty: 'Card is empty',
    failing: 'Card is failing',
    clock: (length: string, isAhead: boolean) =>
      `The camera’s clock is ${length} ${isAhead ? 'ahead' : 'behind'}, which is corrected for.`,
  },
};
