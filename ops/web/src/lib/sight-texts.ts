import { count } from './count';

export const sight = {
  camera: (verb: string, n: number) => `You may not ${verb} ${n === 1 ? 'this camera' : 'all of these cameras'}.`,
  live: 'You may only watch live, without recordings or earlier events.',
  minutes: (verb: string, n: number) => `You may ${verb} only the last ${count(n, 'minute')}.`,
  recordings: 'Recordings and events of this time need the approval of a second person.',
  exports: 'Exporting this time needs the approval of a second person.',
  see: 'see',
  export: 'export',
  title: 'No access',
  askAdministrator: 'An administrator can change your role.',
  askAtHub: 'Ask for more at the hub. An approval works only there.',
  waits: 'Your request waits for an approver.',
  found: (n: number, thing: string) => `${n ? count(n, thing) : `No ${thing}`} found in what you may see.`,
  noOtherEvent: 'There is no other event in what you may see.',
};
