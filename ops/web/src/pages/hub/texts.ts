import { count, number } from '../../lib/count';
import { domains } from './domain-texts';
import { store } from './store-texts';

const list = (names: string[]) => new Intl.ListFormat('en-GB').format(names);
const are = (names: string[]) => `${list(names)} ${names.length === 1 ? 'is' : 'are'}`;

export const hub = {
  title: 'Hub',
  open: 'Open the hub’s page',
  allUp: (n: number) => ['The hub’s only node is up.', 'Both nodes are up.'][n - 1] ?? `All ${number(n)} nodes are up.`,
  down: (names: string[]) => `${are(names)} down.`,
  notKnown: (names: string[]) => `The state of ${list(names)} is not known.`,
  troubled: (names: string[]) => `${are(names)} not taking part.`,
  /** By how many more voters may fail. */
  majority: (spare?: number) => {
    if (spare === undefined) return 'With three nodes, the hub would survive the loss of one.';
    if (spare < 0) return 'There is no majority, so no site can be taken over and nothing can be changed.';
    if (spare === 0) return 'If one more node fails, no site can be taken over.';
    return `The hub keeps deciding if ${count(spare, 'more node fails', 'more nodes fail')}.`;
  },
  backup: 'Download a backup',
  backupHint: 'What the nodes have agreed on: sites, accounts and holds. No footage.',
  onlyAtSites: 'Single copy at the sites',
  onlyAtHub: 'Single copy at the hub',
  partly: (n: number) => `without ${count(n, 'site')}`,

  store,
  domains,

  nodes: 'Nodes',
  node: 'Node',
  role: 'Role',
  roles: { leader: 'Leader', voter: 'Voter', learner: 'Not voting yet' },
  witness: 'Witness',
  states: { up: 'Up', down: 'Down', unknown: 'Not reporting' },
  troubledState: 'Not taking part',
  version: 'Version',
  disks: 'Disks',
  free: (bytes: string) => `${bytes} free`,
  stored: (bytes: string, disks: number) => `${bytes} on ${count(disks, 'disk')}`,
  unusedDisk: (dir: string, why: string) => `${dir}: ${why}`,
  daysLeft: 'Full in',
  neverFull: 'never',
  makesRoom: 'Stored footage makes room',
  whileStoreFails: 'Unless uploads work again',
  sitesKept: 'Sites kept',
  standbyRoom: 'Standby room',
  room: (free: number, all: number) => `${number(free)} of ${count(all, 'stream')} free`,
  atWork: (n: number) => `${number(n)} recording now`,

  invite: 'Invite a node',
  address: 'Address',
  addressHint: 'Where sites and other nodes reach it: HOST or HOST:PORT.',
  asWitness: 'As a witness, which votes but keeps no footage',
  run: (name: string) => `Install the package holdfast-hub on ${name}, then paste this there.`,

  drain: 'Drain',
  drainOf: (name: string) => `Drain ${name}`,
  drainText: 'Its sites and standbys move to other nodes, and its footage is copied to them.',
  stopDrain: 'Stop draining',
  stopDrainOf: (name: string) => `Stop draining ${name}`,
  draining: 'Draining',
  drained: 'Drained',
  removable: 'It can be removed.',
  toCopy: (bytes: string, sites: number) => `${bytes} to copy${sites ? `, ${count(sites, 'site')} to move` : ''}.`,

  keeper: 'Uploads to',
  footage: 'Footage at the hub',
  move: 'Move',
  moveOf: (site: string) => `Move ${site}`,
  moveTo: 'Upload to',
  prefer: 'Prefer a host',
  preferOf: (site: string) => `Prefer a host for ${site}`,
  preferred: 'Preferred standby host',
  noPreference: 'No preference',
  preferredNow: (hosts: string[]) => (hosts.length ? `Now preferred: ${list(hosts)}.` : 'No host is preferred now.'),
};
