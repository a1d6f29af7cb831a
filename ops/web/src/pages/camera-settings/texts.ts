import { count } from '../../lib/count';

export const cameraSettings = {
  link: 'Settings',
  linkOf: (camera: string) => `Settings of ${camera}`,
  inFile:
    'This camera is defined in the site’s own file. Its sound can only be changed there. Motion and retention can be set here, unless that file states them: then the file wins, and this page says so once you have saved.',
  onlyAtHub: 'Motion and retention are set at the hub, or in this machine’s own file.',
  asSite: (value: string) => `As the site: ${value}`,
  names: { motion_sensitivity: 'Sensitivity', motion_masks: 'Masks' },

  sound: 'Sound',
  soundIs: (isOn: boolean) => (isOn ? 'Sound is recorded, if the camera sends any.' : 'Sound is not recorded.'),
  soundWaits: (isOn: boolean) => `The site has yet to apply the latest change. Sound is then ${isOn ? 'on' : 'off'}.`,
  soundInFile: 'Only the site’s own file can change it. Set `audio` at this camera in the site’s site.toml.',
  switchSound: (isOn: boolean) => (isOn ? 'Record sound' : 'Stop recording sound'),
  soundText: (isOn: boolean) =>
    isOn
      ? 'Check first that you may record sound there. The site connects to the camera again, which may leave a short gap.'
      : 'Sound that is recorded already stays. The site connects to the camera again, which may leave a short gap.',

  atSite: 'Kept at the site',
  atSiteText: 'A shorter limit applies after a day, and never below the site’s own floor.',
  atHub: 'Kept at the hub',
  atHubText: 'A limit that deletes footage waits first, and can be cancelled on the Problems page until then.',
  atHubRights: 'Only an administrator of all sites can change it.',
  days: 'Days',
  gb: 'GB',
  emptyIsSite: 'An empty field leaves it as for the whole site.',

  motion: 'Motion',
  asFile: 'As in the site’s own file',
  sensitivities: {
    low: 'Low: outdoors, with leaves or rain',
    normal: 'Normal',
    high: 'High: distant or faint things',
  },
  noDetector: 'Nothing looks for events in this camera now.',
  masks: 'Masks',
  masksText:
    'Nothing counts as motion inside a mask. Drag over the picture to draw one. Drag a mask to move it, and its corner to resize it.',
  maskKeys: 'The arrow keys move the chosen mask, with Shift they resize it, and Delete removes it.',
  masksInherited: 'These masks are set for the whole site. Changing them gives this camera its own.',
  masksInFile: 'Masks that the site’s own file states are not shown.',
  masksUnused: 'Masks and sensitivity count only while motion is detected.',
  mask: (n: number, [x, y, width, height]: number[]) =>
    `Mask ${n}: ${x} % from the left, ${y} % from the top, ${width} % wide, ${height} % high`,
  maskCount: (n: number) => count(n, 'mask'),
  redrawn: ', redrawn',
  masksFull: (n: number) => `A camera can have ${count(n, 'mask')} here.`,
  addMask: 'Add a mask',
  removeMask: (n: number) => `Remove mask ${n}`,
};
