export const deletions = {
  title: 'Deletions that wait',
  banner: 'Somebody has asked for a change that costs footage or a case. It can still be cancelled.',
  show: 'Show what will go',
  what: 'What will go',
  when: 'When',
  nothing: 'Nothing is due by then',
  unknownWho: 'See the audit log',
  camera: (name: string, range: string, size: string) => `${name}: ${range}, about ${size}`,
  beyondReach: 'Can’t be cancelled here:',
  cancel: 'Cancel the deletion',
  cancelAll: 'Cancel all',
};
