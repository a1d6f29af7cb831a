// Every text of the interface. A translation is another object of this shape.

import { events, search } from './events/texts';
import { count, locale, number } from './lib/count';
import { sight } from './lib/sight-texts';
import { alarms } from './pages/alarms/texts';
import { alerts } from './pages/alerts/texts';
import { approvals } from './pages/approvals/texts';
import { cameraSettings } from './pages/camera-settings/texts';
import { exporting } from './pages/exports/texts';
import { hub } from './pages/hub/texts';
import { masking } from './pages/masking/texts';
import { pairs } from './pages/pairs/texts';
import { deletions } from './pages/problems/deletion-texts';
import { silences } from './pages/problems/silence-texts';
import { report } from './pages/report/texts';
import { rollout } from './pages/rollout/texts';
import { machine, network } from './pages/site/machine-texts';
import { retention } from './pages/site/retention-texts';
import { settings } from './pages/site/settings-texts';
import { support } from './pages/support/texts';
import { updates } from './pages/updates/texts';
import { clips, live, player, timeline } from './pages/viewing-texts';
import { multicast, rtsp } from './pages/watch/texts';
import { sources } from './sources/texts';

export const t = {
  locale,
  number,
  approvals,
  sight,
  masking,
  events,
  alarms,
  support,
  search,
  exports: exporting,
  hub,
  pairs,
  sources,
  report,
  rollout,
  updates,
  retention,
  settings,
  cameraSettings,
  network,
  machine,
  alerts,
  silences,
  deletions,
  rtsp,
  multicast,
  live,
  player,
  clips,
  timeline,

  units: {
    millis: (n: number) => `${number(n)} ms`,
    seconds: (n: number) => `${number(n)} s`,
    minutes: (n: number) => `${n} min`,
    hours: (n: number) => `${n} h`,
    days: (n: number) => count(n, 'day'),
    cameras: (n: number) => count(n, 'camera'),
    sites: (n: number) => count(n, 'site'),
  },

  common: {
    details: 'Details',
    askTechnician: 'Tell whoever looks after your cameras.',
    all: 'All',
    camera: 'Camera',
    copied: 'Copied',
    copy: 'Copy',
    delete: 'Delete',
    edit: 'Edit',
    from: 'From',
    to: 'To',
    length: 'Length',
    name: 'Name',
    newest: 'Newest',
    older: 'Older',
    none: 'none',
    now: 'Now',
    password: 'Password',
    print: 'Print',
    reason: 'Reason',
    remove: 'Remove',
    result: 'Result',
    save: 'Save',
    saved: 'Saved.',
    site: 'Site',
    state: 'State',
    unknown: '–',
    userName: 'User name',
    version: 'Version',
    outdated: 'Needs an update.',
    when: 'When',
    who: 'Who',
    working: 'Working…',
    keepPassword: 'Leave it empty to keep the current one.',
    noMatch: 'Nothing matches.',
    noneYet: 'None yet.',
    noPicture: 'No picture',
    preview: 'Preview. Nothing has changed yet.',
    shownOnce: 'Copy it now. It will not be shown again.',
    ago: (length: string) => `${length} ago`,
    since: (time: string) => `Since ${time}`,
    until: (time: string) => `until ${time}`,
    editOf: (name: string) => `Edit ${name}`,
    removeOf: (name: string) => `Remove ${name}`,
    startedBy: (who: string) => `Started by ${who}.`,
    notListed: (n: number) => `${number(n)} more not listed.`,
    showMore: (n: number) => `Show more (${number(n)} left)`,
    cancel: 'Cancel',
    close: 'Close',
    loading: 'Loading…',
    retry: 'Try again',
    noAnswer: 'The server does not answer.',
    unanswered: 'The server did not answer. The change may have been made all the same: check before you repeat it.',
    httpStatus: (status: number) => `The server answered with status ${status}.`,
  },

  typed: {
    notATime: 'Write a time such as 14:05, 2:05 pm, yesterday 14:05, 2026-11-22 14:05 UTC or -2h.',
    notADay: 'There is no such day. Choose one, or write it as 2026-11-22.',
    future: 'That is in the future.',
    skipped: 'That time did not exist on that day: the clocks went forward.',
    twice: (ways: string[]) => `That time came twice, because the clocks went back. Write ${ways.join(' or ')}.`,
    notDays: 'Write whole days, such as 90, 12 weeks or 1 year.',
    minutesOrMonths: '“m” could be minutes or months. Write the word, such as 6 months.',
  },

  bar: {
    recorded: 'Recorded at the site',
    standby: 'Recorded by the standby',
    ...sources.bar,
    stand_in: 'Here in lower quality',
    at_site: 'Kept at the site',
    arriving: 'Still to arrive',
    /** Both of these, which look the same. */
    onlyAtSite: 'Only at the site',
    unknown: 'Not known yet',
    locked: 'Locked',
    expired: 'Expired',
    not_scheduled: 'Not scheduled',
    elsewhere: 'On a node that is down',
    missing: 'Missing',
  },

  states: {
    footage_missing: 'Losing footage',
    dark: 'Out of reach',
    unknown: 'Not known',
    on_standby: 'Standby is recording',
    recording_offline: 'Recording offline',
    no_cameras: 'No cameras',
    recording: 'Recording',
  },

  frame: {
    skip: 'Skip to content',
    navigation: 'Main',
    find: 'Find a site or camera',
    theme: 'Light or dark',
    menu: 'Account and administration',
    signOut: 'Sign out',
    notFound: 'There is no such page.',
    noSuchSite: (site: string) => `There is no site ${site} that you may see.`,
    forbidden: 'This page is not available to you.',
    askAdministrator: 'An administrator can give you access.',
    notLoaded: 'This page could not be loaded.',
    reload: 'The server may be down or may have been updated. Reload the page.',
    toStart: 'Go to the start page',
    silent: (isHub: boolean, since: string) =>
      `The ${isHub ? 'hub' : 'recorder'} has not answered since ${since}. What you see is from that time. Trying again…`,
    outdated: (why: string) => `The state of the sites may be out of date. ${why}`,
    noMajority:
      'The hub has no majority. Until most of its nodes are back, no standby can step in for a failed recorder.',
  },

  signIn: {
    title: 'Sign in',
    openId: 'Use single sign-on',
    expired: 'Your session has ended. Sign in again to continue where you were.',
    atSite: 'This is a site’s own recorder. Use the access code that you created on the site’s page at the hub.',
    isNew: 'This hub has no administrator yet. Run this on the hub, and open the link that it prints:',
    noAccount: 'Your organization knows you, but you have no account here that single sign-on opens.',
    providerFailed: 'Single sign-on did not succeed. Try again, or ask an administrator.',
  },

  signOn: {
    title: 'Single sign-on',
    waysIn: (hasPassword: boolean, subject?: string) => {
      if (!hasPassword) return subject ? `Single sign-on as ${subject}` : 'Single sign-on, not bound yet';
      return subject ? `Password, or single sign-on as ${subject}` : 'Password';
    },
    bind: 'Bind',
    bindOf: (user: string) => `Bind ${user}`,
    bindText: 'This user of your identity provider can then enter the account, and no other.',
    subject: 'Subject',
    subjectHint: 'The user’s ID at the provider. After a refused sign-in, the audit log shows it.',
    unbind: 'Unbind',
    unbindOf: (user: string) => `Unbind ${user}`,
    unbindText: (hasPassword: boolean) =>
      `The account is signed out everywhere, and loses its access codes. ${hasPassword ? 'Only its password opens it then.' : 'The next sign-in with its verified address or one of its groups binds it again.'}`,
    linkedTo: (subject: string, issuer: string) => `Your account is linked to the user ${subject} of ${issuer}.`,
    onlyWayIn: 'Your account has no password, so only an administrator can change how you sign in.',
    link: 'Link',
    linkText: 'Sign in at your organization next. From then on, that sign-in opens this account too.',
    unlink: 'Unlink',
    unlinkText: 'You will be signed out everywhere, and your access codes end. Your password still works.',
  },

  welcome: {
    title: 'Create an administrator',
    text: 'This account may do everything, including creating others. The link that brought you here works once.',
  },

  join: {
    title: 'Add a site',
    first: 'Add your first site',
    text: 'A site is a machine that records the cameras in its network. It joins this hub with one command.',
    id: 'Site ID',
    idHint: 'Lowercase letters, digits and hyphens. It can’t be changed, but you can add a display name later.',
    networks: 'Camera networks (optional)',
    networksHint:
      'Where the hub may reach this site’s cameras. Without them it can’t take over when the recorder fails.',
    address: 'Address of the recorder (optional)',
    addressHint:
      'Its name or IP address at the site. People there can then sign in with an access code while the line is down. Without it, the recorder can be used only on its own machine.',
    opened: (urls: string[]) => `People at the site can sign in at ${urls.join(' or ')} with an access code.`,
    closed: 'It has no address, so access codes will work only on that machine itself.',
    invite: 'Create the command',
    run: (site: string) => `Run this at ${site}`,
    runText: 'Install the package holdfast-site on the machine that will record, then paste this there.',
    validUntil: (time: string) => `Works once, until ${time}.`,
    facts: [
      'The machine creates its own key, which never leaves it.',
      'It connects to the hub itself. No port has to be opened at the site.',
    ],
    waiting: (site: string) => `Waiting for ${site}`,
    progress: {
      open: 'This page continues by itself.',
      used: 'The machine has joined. If nothing happens, check that its recorder runs and can reach the hub over UDP.',
      expired: 'The command has expired. Reload this page to create another.',
      cancelled: 'The command was withdrawn. Reload this page to create another.',
    },
    joined: (site: string) => `${site} has joined.`,
    joinedText: 'It records nothing until you choose its cameras.',
    open: 'Not joined yet',
    withdraw: 'Withdraw',
    withdrawOf: (site: string) => `Withdraw the command for ${site}`,
    withdrawText: 'No machine can join with it afterwards.',
  },

  sites: {
    title: 'Sites',
    headline: (recording: number, all: number, hasOthers: boolean, usesStandby: boolean) => {
      if (all === 0) return 'No site has cameras yet.';
      if (recording < all)
        return `${number(recording)} of ${count(all, 'site')} ${recording === 1 ? 'is' : 'are'} fully recorded.`;
      const every = ['Your site is', 'Both sites are'][all - 1] ?? `All ${number(all)} sites are`;
      return `${hasOthers ? count(all, 'site is', 'sites are') : every} ${usesStandby ? 'recorded' : 'recording'}.`;
    },
    /** These follow a site's name. */
    worst: {
      footage_missing: ' is losing footage.',
      dark: ' is out of reach.',
      unknown: ' has not reported yet.',
      recording_offline: ' is recording offline.',
      no_cameras: ' has no cameras.',
      recording: '',
    },
    /** These stand around it. */
    recorderDown: ['The recorder of ', ' is down, and the standby records.'],
    recorderDownUnrecorded: ['The recorder of ', ' is down, and footage is being lost.'],
    standbyRecords: (cameras: number) => [`The standby records ${count(cameras, 'camera')} of `, '.'],
    recorded: (bySite: number, byStandby: number, all: number) =>
      `${number(bySite + byStandby)} of ${count(all, 'camera')} recorded right now${byStandby ? `, ${number(byStandby)} of them by a standby` : ''}.`,
    seeProblems: (n: number) => (n ? `See ${count(n, 'problem')}` : 'See the last 24 hours'),
    notScheduled: (n: number) => `${count(n, 'camera is', 'cameras are')} outside the hours of recording.`,
    withoutCameras: (n: number) => `${count(n, 'site has', 'sites have')} no cameras yet.`,
    none: 'There are no sites to show.',
    groupBy: 'Group by',
    worstFirst: 'Site, worst first',
    delay: 'Delay',
    backlog: 'Backlog',
    storage: 'Storage left',
    standby: 'Standby',
    assigned: 'Not checked yet',
    ready: 'Ready',
    readyFor: (ready: number, all: number) => `${ready} of ${all} ready`,
    recording: (n: number) => `${number(n)} recording`,
    quiet: 'Without problems',
    others: 'Other sites',
  },

  gateways: {
    title: 'Gateways',
    add: 'Add a gateway',
    needed:
      'The standby can’t reach every camera. A gateway on a second device at the site, such as a NAS or a router, connects them without a VPN.',
    name: 'Name of the device',
    run: 'Install the package holdfast-gateway on the device, then run:',
    done: 'Done',
    states: {
      connected: 'Connected',
      away: 'Disconnected',
      switched_off: 'Switched off',
      list_rejected: 'Rejects the camera list',
    },
    facts: (line: string, version: string) => `Line ${line}, version ${version}.`,
    refused: (time: string, node: string) => `${time}: refused a request of ${node}.`,
    uplinkFull: 'Its uplink is full.',
    revoke: 'Revoke',
    revokeOf: (name: string) => `Revoke ${name}`,
    revokeText: 'Its streams end at once. If the device was stolen, change the cameras’ passwords too.',
  },
  site: {
    lastTried: (time: string) => `Last tried ${time}`,
    local: 'Directly at the site’s recorder',
    stored: 'Stored here',
    storedSince: (day: string) => `since ${day}`,
    lastDrill: 'Last drill',
    evidence: 'What led to this state',
    losesFrames: (share: number) => `Loses ${number(Number((share * 100).toPrecision(2)))} % of its frames`,
    certificate: 'Certificate (SHA-256)',
    newCertificate: 'It shows a new certificate.',
    trust: 'Confirm',
    trustOf: (camera: string) => `Confirm the new certificate of ${camera}`,
    trustText: (fingerprint: string) =>
      `The camera gets its password again. Confirm only if its own web page shows this SHA-256 fingerprint: ${fingerprint}`,
    otherDevice: (found: string, expected: string) =>
      `Another device has its address: the serial number is ${found} instead of ${expected}.`,
    movedTo: (host: string) => `The camera is now at ${host}. A search for cameras offers that address.`,
    accept: 'Accept',
    acceptFor: (camera: string) => `Accept the other device as ${camera}`,
    acceptText: (serial: string) =>
      `Accept ${serial} only if it has replaced the camera. Its footage so far stays marked. If the camera has only moved, search for it instead.`,
    manageCameras: 'Add or change cameras',
    noCameras: 'No cameras to show.',
    notRecorded: 'Not recorded',
    notScheduled: 'Outside its hours',
    notConfigured: 'No longer configured',
    actions: 'Actions',
    failBack: 'Hand back to the site',
    line: 'Line',
    acceptLine: 'Accept this line',
    acceptLineText:
      'What doesn’t fit stays only at the site. Once you accept that, it is no problem until it gets worse.',
    failBackNow: 'Hand back now',
    failOver: 'Fail over',
    failOverNow: 'Fail over now',
    toHost: (host: string) => `to ${host}`,
    reasonHint: 'Others will see it in the site’s history.',
    maintenance: 'Maintenance',
    startMaintenance: 'Start maintenance',
    endMaintenance: 'End maintenance',
    off: 'off',
    drill: 'Drill',
    running: 'running',
    nameAndLabels: 'Name and labels',
    labelValue: 'Value',
    addLabel: 'Add a label',
    labelText: 'Labels group sites, and roles can depend on them. An empty value removes a label.',
    accessCode: 'Access code',
    forOutages: 'for outages',
    createCode: 'Create my code',
    createCodeAnyway: 'Create my code anyway',
    codeUnusable: 'Not usable from other machines',
    codeText:
      'With it you can sign in at the site’s own recorder while the line to the hub is down. It replaces your earlier code.',
    holds: 'Holds',
    keptUntil: 'Kept until',
    allCameras: 'All cameras',
    unconfirmed: 'The site has not confirmed yet',
    heldFootageLost: 'Some or all of this footage is lost with a disk or a hub node',
    release: 'Release',
    releaseHold: 'Release this hold',
  },

  cameras: {
    title: 'Cameras',
    text: 'Changes apply at once. The other cameras keep recording.',
    offline: 'The site is not connected. Changes wait until it is back.',
    add: 'Add cameras',
    addByAddress: 'Add by address',
    watch: 'Watch live',
    id: 'Camera ID',
    url: 'Stream address',
    subUrl: 'Sub stream address (optional)',
    urlHint: 'Write rtsps:// for TLS. The camera’s certificate is pinned at the first contact.',
    transport: 'Transport',
    transports: { tcp: 'TCP, or UDP if the camera refuses it', udp: 'UDP', multicast: multicast.choice },
    fps: (fps: number) => `${number(Number(fps.toPrecision(2)))} fps`,
    rate: (bps: number) =>
      bps < 1e6 ? `${number(Math.ceil(bps / 1e3))} kbit/s` : `${number(Math.round(bps / 1e5) / 10)} Mbit/s`,
    notPlayed: 'logged in, but not played, since that could disturb its recording',
    inFile: 'Defined in the site’s own file. Its address and login can only be changed there.',
    waiting: 'Waiting for the site',
    needsPassword: 'Its password has to be entered again.',
    removeText: 'Recording stops. Existing footage is kept until it expires.',
    tryAndSave: 'Test and save',
    triedFirst: 'The site tests a new address or password first. If that fails, nothing changes.',
    find: 'Find cameras',
    follow: (host: string) => `Record it from ${host}`,
    findText: 'The site searches its network for ONVIF cameras, and tries this login on each one.',
    address: 'Only this address (optional)',
    search: 'Search',
    found: (n: number) => `${count(n, 'new camera')} found`,
    noneFound: 'Check that ONVIF is switched on. For a camera in another subnet, enter its address.',
    otherPassword: 'This one has another password.',
    loginNeeded: 'This one needs a login.',
    pictureOf: (name: string) => `Picture of ${name}`,
    need: (bps: number, daily: string) => `About ${number(Math.ceil(bps / 1e5) / 10)} Mbit/s, or ${daily} a day.`,
    record: (n: number) => `Record ${count(n, 'camera')}`,
    history: 'History',
    change: 'Change',
    restore: 'Restore',
    restoreTo: (revision: number) => `Restore revision ${revision}`,
  },

  problems: {
    title: 'Problems',
    headline: (n: number, unrecorded: number) =>
      (n ? `${count(n, 'thing needs', 'things need')} attention.` : 'Nothing needs attention.') +
      (unrecorded ? ` ${count(unrecorded, 'camera is', 'cameras are')} not being recorded.` : ''),
    sorted: 'The most urgent come first.',
    protected: (n: number, all: number) =>
      `${number(n)} of ${count(all, 'camera')} ${n === 1 || all === 1 ? 'is' : 'are'} protected by a standby or a partner.`,
    allWell: 'A problem appears here within seconds, with what to do about it.',
    /** Other kinds are shown with the server's summary. */
    titles: {
      not_recorded: (site, n) => `${site}: ${count(n, 'camera is', 'cameras are')} not recorded`,
      unknown: (site, n) => `${site}: ${count(n, 'camera')} may not be recorded`,
      standby_records: (site, n) => `${site}: the standby records ${count(n, 'camera')}`,
      standby_fails: (site, n) => `${site}: the standby could not record ${count(n, 'camera')}`,
      site_away: (site) => `${site} is not connected`,
      ...pairs.problems,
    } as Partial<Record<string, (site: string, cameras: number) => string>>,
    meaning: 'What happened',
    reported: 'Reported by the site',
    parts: 'For the same reason',
    moreParts: (n: number) => `And ${n} more.`,
    details: 'Details',
    consequence: 'If nothing is done',
    advice: 'What to do',
    open: (site: string) => `Open ${site}`,
    cameras: (ids: string[]) => ids.slice(0, 4).join(', ') + (ids.length > 4 ? ` and ${ids.length - 4} more` : ''),
  },

  gaps: {
    title: 'Gaps in the last 24 hours',
    where: 'Where',
    cause: 'Cause',
    unexplained: 'The cause is not known.',
    ongoing: 'and counting',
    none: (cameras: number) => `No known gaps in ${count(cameras, 'camera')}.`,
    shorter: (n: number, length: string) => `${count(n, 'very short gap')} not listed, ${length} in all.`,
    unknown: 'Some of this time has not been reported yet.',
    unseen: (nodes: string[]) => `The footage on ${nodes.join(' and ')} can’t be checked at the moment.`,
    notSearched: (sites: string[]) =>
      `Not searched: ${sites.length > 3 ? count(sites.length, 'site') : sites.join(', ')}.`,
  },

  drills: {
    title: 'Drills',
    text: 'A drill rehearses a failure and measures, frame by frame, what would have been lost.',
    none: 'No drill has been run yet.',
    headline: (passed?: boolean | null) =>
      passed == null ? 'The latest drill has no result yet.' : `The latest drill ${passed ? 'passed' : 'failed'}.`,
    result: (passed?: boolean | null) => (passed == null ? 'No result yet' : passed ? 'Passed' : 'Failed'),
    run: 'Run a drill',
    start: 'Start the drill',
    failure: 'What fails',
    kinds: { recorder: 'Recorder', wan: 'Line to the hub', site: 'Whole site' } as Record<string, string>,
    reallyStop: 'Really stop the recorder. This leaves a short gap.',
    reallyCut: 'Really disconnect the site. It keeps recording.',
    simulated: 'simulated',
    real: 'real',
    running: 'The drill is running.',
    comparing: 'The recordings are being compared.',
    wait: 'The report will appear here. You can leave this page: the site returns to normal by itself.',
    stop: 'Stop the drill',
    stopText: 'The failure ends now, and the report covers the time so far.',
    recorderPassed: (simulated: boolean, gap: string) =>
      simulated
        ? `Had the recorder died, at most ${gap} of video would be missing.`
        : `The recorder was stopped, and at most ${gap} of video is missing.`,
    wanPassed: 'Without its line, the site kept recording and nobody took over.',
    sitePassed: 'The hub noticed the loss of the site.',
    failed: 'The drill did not go as expected.',
    when: (time: string, length: string) => `${time}, for ${length}.`,
    wasSimulated: 'The failure was only simulated.',
    wasReal: 'The failure was real.',
    steps: { detect: 'Detect', agree: 'Agree', record: 'Record', failback: 'Hand back' },
    seconds: (ms?: number | null) => (ms == null ? '–' : `${(Math.ceil(ms / 10) / 100).toFixed(2)} s`),
    byCamera: 'Camera by camera',
    wouldBeMissing: 'Nobody would have recorded',
    columns: ['Missing', 'Frames missing', 'Compared', 'Different'],
    longestGap: 'Longest gap',
    method: (frames: number) =>
      `${count(frames, 'frame')} of the site’s own recording were compared with the standby’s recording of the same moments.`,
    passedAt: (passed: number, all: number) => `Passed at ${number(passed)} of ${count(all, 'site')}`,
    past: 'Latest drills of this site',
    elsewhere: (site: string, node?: string | null) =>
      node ? `The report for ${site} is on hub node ${node}.` : `There is no report for ${site}.`,
    source: (id: string, node: string) =>
      `Measured by ${node} from the recordings themselves. \`holdfast drill --show ${id}\` prints the same report.`,
  },

  accounts: {
    title: 'Accounts and tokens',
    text: 'Changes apply at once, also to people who are signed in.',
    add: 'Add an account',
    create: 'Create account',
    you: 'you',
    activity: 'Activity',
    rights: 'Rights',
    role: 'Role',
    roles: { viewer: 'Viewer', operator: 'Operator', administrator: 'Administrator', auditor: 'Auditor' },
    roleTexts: {
      auditor: 'Reads the audit log, and sees no pictures.',
      viewer: 'Sees states, live pictures and recordings.',
      operator: 'Also fails sites over, runs drills and places holds.',
      administrator: 'Also manages cameras and, for all sites, accounts and machines.',
    },
    scope: 'Applies to',
    scopes: { all: 'All sites', sites: 'Some sites', label: 'Sites with a label' },
    siteIds: 'Site IDs',
    label: 'Label',
    mayExport: 'May export footage',
    onlyCameras: 'Only these cameras',
    onlyCamerasHint: 'IDs or patterns, such as entrance, till-*. Empty for all.',
    onlyMinutes: 'Only the last minutes',
    onlyMinutesHint: '0 for live pictures only. Empty for all recordings.',
    limits: (cameras?: string[] | null, minutes?: number | null) =>
      (cameras ? `, only ${cameras.join(' and ')}` : '') +
      (minutes == null ? '' : minutes ? `, only the last ${minutes} min` : ', only live'),
    addRole: 'Add another role',
    where: (scope: 'all' | 'sites' | 'label', where: string) =>
      ({ all: 'all sites', sites: where, label: `sites with ${where}` })[scope],
    grant: (role: string, where: string, mayExport: boolean) => `${role} of ${where}${mayExport ? ', may export' : ''}`,
    passwordHint: 'At least 10 characters.',
    openIdOnly: 'Leave it empty for single sign-on only.',
    changeOwnPassword: 'Change your password',
    oldPassword: 'Current password',
    newPassword: 'New password',
    sessionsEnd: 'You will be signed out everywhere else.',
    removeText: 'The account is signed out everywhere. Its records stay in the audit log.',
    tokens: 'API tokens',
    addToken: 'Add a token',
    createToken: 'Create token',
    days: 'Valid for (days)',
    validFor: (days: number, until: string) => `${count(days, 'day')}, until ${until}.`,
    createdBy: 'Created by',
    expires: 'Expires',
    noTokens: 'None yet. Programs use tokens instead of passwords.',
    removeTokenText: 'Programs that use this token stop working at once.',
  },

  audit: {
    title: 'Audit log',
    text: 'Who changed something, saw footage or was refused. The newest come first.',
    day: (zone: string) => `Day (${zone})`,
    preview: 'Preview only',
    footage: 'Saw footage of',
    footageHint: 'Such as yesterday 14:05.',
    open: 'The view went on.',
    reported: (site: string, time: string) => `At the recorder of ${site}, ${time}`,
    withoutStills: 'All but still pictures',
    stillsLeftOut: 'The still pictures that people were shown are in the log too, but not listed here.',
    showStills: 'List them too',
    /** Each also finds the other operations that do the same. */
    actions: {
      export: 'Exports',
      finishExport: 'Fingerprints of exports',
      openCaseLink: 'Visits through links',
      play: 'Playback',
      watchLive: 'Live pictures',
      getStill: 'Still pictures',
      signIn: 'Sign-ins',
    } as Record<string, string>,
    action: 'Action',
    outcomes: { done: 'Done', refused: 'Refused', failed: 'Failed' } as Record<string, string>,
    describe: (operation: string) =>
      operation
        .replace(/^play$/, 'openPlaylist')
        .replace('getSegment', 'play')
        .replace(/[A-Z]/g, ' $&')
        .toLowerCase()
        .replace(/^./, (first) => first.toUpperCase()),
    missing: (all: { machine: string; why: string }[]) =>
      all
        .slice(0, 10)
        .map(({ machine, why }) => `Records of ${machine} may be missing here: ${why}.`)
        .concat(all.length > 10 ? `So may those of ${all.length - 10} more.` : [])
        .join(' '),
    broken: (records: string[]) =>
      `The log was altered: these records were changed or follow a removed one: ${records.join(', ')}.`,
  },
};
