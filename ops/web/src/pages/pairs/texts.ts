import type { Schemas } from '../../lib/api';
import { count, number } from '../../lib/count';

type CameraState = Schemas['PairedCameraState'];

export const pairs = {
  title: 'Pairs',
  headline: (protectedPairs: number, all: number) => {
    if (all === 0) return 'No site has a partner yet.';
    if (protectedPairs === all) return 'Every paired camera is recorded twice.';
    return `${count(all - protectedPairs, 'pair needs', 'pairs need')} attention.`;
  },
  text: 'A partner is a second machine at the same location. It records a site’s cameras too, so either can fail without a lost frame.',
  partner: 'Partner',
  twice: 'Recorded twice',
  ofCameras: (n: number, all: number) => `${number(n)} of ${count(all, 'camera')}`,
  copy: (isSub: boolean, days?: number | null, gb?: number | null) =>
    [isSub ? 'Sub streams' : 'Main streams', days && count(days, 'day'), gb && `${number(gb)} GB a camera`]
      .filter(Boolean)
      .join(', '),
  withoutPartner: 'No partner records this site’s cameras.',
  add: 'Choose a partner',
  atPartner: 'Directly at the site’s partner',
  others: 'Also on this machine:',
  states: { protected: 'Protected', incomplete: 'Incomplete', refused: 'Refused', unknown: 'Not known' },
  refused: (site: string, partner: string) =>
    `If the machine of ${partner} was replaced, set \`pair.partner_key\` in the site.toml of ${site}.`,
  cameraStates: {
    protected: 'Recorded by both',
    unmatched: 'Unmatched',
    address_not_allowed: 'Address not allowed',
    beyond_capacity: 'Beyond the partner’s capacity',
    single_session: 'Serves one recorder only',
    no_such_camera: 'Not a camera of the site',
    disconnected_at_site: 'Disconnected at the site',
    disconnected_at_partner: 'Disconnected at the partner',
    disconnected_at_both: 'Disconnected at both',
    unknown: 'Not known',
  } satisfies Record<CameraState, string>,
  pair: 'Pair',
  pairASite: 'Pair a site',
  pairOf: (site: string) => `Choose a partner for ${site}`,
  change: 'Change',
  changeOf: (site: string) => `Change the pair of ${site}`,
  unpair: 'Unpair',
  unpairOf: (site: string) => `Unpair ${site}`,
  unpairText: (site: string, partner: string) => `${partner} stops recording the cameras of ${site}.`,
  choose: 'Choose…',
  allCameras: 'All cameras, also those added later',
  stream: 'Stream',
  streams: { main: 'Main stream', sub: 'Smallest stream' },
  keepDays: 'Keep the copy (days)',
  keepGb: 'At most (GB a camera)',
  keepHint: 'Empty: by the partner’s own rules.',
  keys: {
    partner: 'Partner',
    partner_cameras: 'Cameras',
    partner_stream: 'Stream',
    partner_keep_days_max: 'Days',
    partner_keep_gb_max: 'GB a camera',
  } as Partial<Record<string, string>>,
  problems: {
    card_failing: (site: string, n: number) => `${site}: ${count(n, 'camera’s card is', 'cameras’ cards are')} failing`,
    only_partner_records: (site: string, n: number) => `${site}: only the partner records ${count(n, 'camera')}`,
  },
};
