import { count } from '../../lib/count';

export const retention = {
  title: 'Kept at the hub',
  noLimit: 'No limit',
  perCamera: (bytes: string) => `${bytes} a camera`,
  otherCameras: (n: number) => `${count(n, 'camera has its', 'cameras have their')} own rule`,
  certainFrom: (time: string) => `Certain only from ${time}: older footage was already being deleted`,
};
