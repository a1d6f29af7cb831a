import type { Schemas } from '../../lib/api';
import { SECOND } from '../../lib/time';

type Gap = Pick<Schemas['Gap'], 'site' | 'camera' | 'cause' | 'detail' | 'ongoing' | 'from_us' | 'to_us'>;

/** Cameras that fail together stop and start within seconds of each other. */
const TOGETHER = 5 * SECOND;

/** Joins the gaps that one failure left in several cameras, keeping their order. */
export function incidents(gaps: Gap[]): (Gap & { cameras: string[] })[] {
  const joined: ReturnType<typeof incidents> = [];
  for (const gap of gaps) {
    const same = joined.find(
      (known) =>
        known.site === gap.site &&
        known.cause === gap.cause &&
        !known.cameras.includes(gap.camera) &&
        Math.abs(known.from_us - gap.from_us) < TOGETHER &&
        Math.abs(known.to_us - gap.to_us) < TOGETHER,
    );
    if (same) same.cameras.push(gap.camera);
    else joined.push({ ...gap, cameras: [gap.camera] });
  }
  return joined;
}
