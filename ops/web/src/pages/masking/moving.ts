// Masks that move, as they are edited. `wire/api/src/footage/masks.rs` moves them in the same way.

import type { Schemas } from '../../lib/api';
import type { Mask } from '../camera-settings/masks';

export type Moving = Schemas['MovingMask'];

export function placeAt({ moments }: Moving, at: number): Mask {
  const before = moments.findLast(({ at_us }) => at_us <= at) ?? moments[0];
  const after = moments.find(({ at_us }) => at_us >= at) ?? before;
  const share = (at - before.at_us) / (after.at_us - before.at_us || 1);
  const [left, top, right, bottom] = before.edges.map((edge, index) => edge + share * (after.edges[index] - edge));
  return [left, top, right - left, bottom - top];
}

export const isThere = ({ moments, only_between }: Moving, at: number) =>
  !only_between || (moments[0].at_us <= at && at <= moments.at(-1)!.at_us);

export function withoutMoment(mask: Moving, at: number): Moving {
  const moments = mask.moments.filter(({ at_us }) => at_us !== at);
  return { moments, only_between: mask.only_between && moments.length > 1 };
}

/** `shown` are the places of `masks` at that time, and `edited` has the very same objects for those that haven't changed. */
export function afterEdit(masks: Moving[], shown: Mask[], edited: Mask[], at_us: number): Moving[] {
  return edited.map((place, index) => {
    if (shown.includes(place)) return masks[shown.indexOf(place)];
    const [[x, y, width, height], mask] = [place, masks[index] ?? { moments: [] }];
    const edges = [x, y, x + width, y + height].map((edge) => Number(edge.toFixed(4)));
    return {
      ...mask,
      moments: [...withoutMoment(mask, at_us).moments, { at_us, edges }].sort((a, b) => a.at_us - b.at_us),
    };
  });
}
