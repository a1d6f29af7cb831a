import type { Schemas } from '../../lib/api';
import { count, number } from '../../lib/count';

type SiteState = Schemas['SiteUpdateState'];

export const updates = {
  title: 'Updates',
  text: 'The hub carries a signed package to the sites. Each checks the signature itself, and goes back if the new version does not record and connect.',
  nothingRuns: 'No update is running.',
  outdated: (n: number) => `${count(n, 'site runs', 'sites run')} an earlier version than the hub.`,
  severalRun: (n: number) => `${number(n)} updates are running.`,
  versionOf: (version?: string) => (version ? `Version ${version}` : 'Version not known'),
  numbered: (id: number) => `Update ${id}`,
  wave: 'Sites',
  progress: 'Progress',
  updated: (done: number, all: number) => `${number(done)} of ${count(all, 'site')} updated`,
  counted: (n: number, state: string) => `${number(n)} ${state.toLowerCase()}`,

  states: {
    running: 'Running',
    done: 'Done',
    incomplete: 'Incomplete',
    stopped: 'Stopped',
    cancelled: 'Cancelled',
    other: 'Not known',
  },
  headlines: {
    running: (version: string, done: number, all: number) =>
      all === 1
        ? `The update to ${version} is running.`
        : `The update to ${version} is running: ${number(done)} of ${count(all, 'site')} ${done === 1 ? 'has' : 'have'} it.`,
    done: (version: string, _: number, all: number) =>
      `${['The site has', 'Both sites have'][all - 1] ?? `All ${number(all)} sites have`} version ${version}.`,
    incomplete: (version: string, done: number, all: number) =>
      `${number(all - done)} of ${count(all, 'site')} did not get version ${version}.`,
    stopped: (version: string) => `The update to ${version} has stopped.`,
    cancelled: (version: string) => `The update to ${version} was cancelled.`,
    other: (version: string) => `Update to ${version}`,
  },
  stoppedText:
    'No further site installs it. When the cause is removed, start another update; sites that have the version are left alone.',
  begun: 'Started',
  by: (who: string) => `by ${who}`,
  architectures: 'Packages for',
  atOnce: 'Sites at once',

  siteStates: {
    went_back: 'Went back',
    vanished: 'Not heard since',
    refused: 'Refused',
    installing: 'Installing',
    downloading: 'Downloading',
    no_key: 'Without a key',
    too_old: 'Too old',
    not_packaged: 'Not from a package',
    no_package: 'Without a package',
    other: 'Not known',
    offline: 'Offline',
    waiting: 'Waiting',
    skipped: 'Skipped',
    updated: 'Updated',
  } satisfies Record<SiteState, string>,
  /** For a site about which the hub says nothing more. */
  causes: {
    went_back: 'The new version did not work, and the earlier one runs again.',
    vanished: 'It began to install, and has not been heard since.',
    installing: 'It counts as updated once the new version has recorded and connected.',
    no_key: 'No key for updates is pinned at the site.',
    too_old: 'Versions before 0.4.0 have to be updated by hand once.',
    not_packaged: 'It does not run from the Debian package, so it has no installer.',
    no_package: 'This update has no package for its architecture.',
    offline: 'It gets the update when it returns.',
    waiting: 'It waits for its turn.',
    skipped: 'The update ended before its turn.',
  } as Partial<Record<SiteState, string>>,
  details: 'Details',
  runs: 'Runs now',
  downloadOf: (site: string) => `Download of ${site}`,
  bytes: (done: string, all: string) => `${done} of ${all}`,

  cancel: 'Cancel the update',
  dismiss: 'Dismiss',
  dismissTitle: 'Dismiss the stopped update',

  start: 'Update sites',
  begin: 'Start the update',
  choose: 'Choose files',
  filesHint: 'The package holdfast-site for each architecture, and its signature: NAME.deb and NAME.deb.minisig.',
  files: 'Chosen files',
  faults: {
    unsigned: (name: string) => `Also choose its signature, ${name}.minisig.`,
    alone: 'Also choose the package that it signs.',
    unknown: 'This is neither a package (.deb) nor a signature (.minisig).',
    empty: 'This file is empty.',
    tooLarge: (limit: string) => `This file is larger than ${limit}.`,
    tooMany: (n: number) => `An update has at most ${number(n)} packages.`,
  },
  which: 'Which sites',
  scopes: { label: 'By label', site: 'One site', all: 'All sites' },
  label: 'Label',
  atOnceHint: 'The first site always installs alone.',
  notTaking: (n: number) => `${count(n, 'site')} will not take it:`,
  uploading: 'Upload to the hub',
  interrupted: 'The upload was interrupted, and no update has started. Try again.',
  changed: (name: string) => `${name} has changed or can’t be read. Choose it again.`,

  /** On a site's page. */
  readiness: {
    ready: ['Through the hub', ''],
    no_key: ['By hand', 'as no key is pinned'],
    too_old: ['By hand', 'until it runs 0.4.0'],
    not_packaged: ['By hand', 'as it has no installer'],
  } as Partial<Record<string, [how: string, why: string]>>,
};
