export const rtsp = {
  link: 'RTSP address',
  linkOf: (camera: string) => `RTSP address of ${camera}`,
  noSuchCamera: (site: string, camera: string) => `${site} has no camera ${camera}.`,
  title: 'Watch in another program',
  text: (isHub: boolean) =>
    isHub
      ? 'For a video management system, a decoder or a player. The address stays the same when the standby takes over.'
      : 'For a video management system, a decoder or a player. This address works while this recorder runs.',
  off: (isHub: boolean) =>
    isHub
      ? 'The RTSP server of the node that answers is off. To switch it on, add an `[rtsp]` section to its `hub.toml` and restart it.'
      : 'The RTSP server is off. To switch it on, add an `[rtsp]` section to `site.toml` and restart the recorder.',
  stream: (name: string) => `Stream ${name}`,
  localOnly: 'Only for programs on the server’s own machine.',
  unencrypted: 'Not encrypted: whoever sees the traffic sees the picture and the token.',
  notSentLive:
    'This stream isn’t always sent to the hub as it is recorded. To watch it live, use the site’s own address.',
  removed: 'This stream isn’t configured, so only its recordings play.',
  signIn: 'Sign-in',
  signInText: (isHub: boolean) =>
    `The user name is \`token\`. The password is ${
      isHub ? 'an API token with the role viewer' : 'the token of a `[[watch_token]]` section in `site.toml`'
    }.`,
  createToken: 'Create a token',
  recordings: 'Recordings',
  recordingsText: (time: string) => `To play from a time on, add it to the address: \`?from=${time}\`.`,
};

export const multicast = {
  title: 'Multicast',
  text: 'With its file, a player in the site’s network watches a camera directly. Save the file now: you can’t get it while the recorder is down.',
  noLogin: 'Multicast has no login.',
  noLoginText: 'Anybody in the cameras’ network can watch, with or without a file, and the audit log doesn’t show it.',
  choice: 'Multicast, which has no login',
  group: 'Group',
  withoutRecorder: 'Without the recorder',
  goesOn: 'The camera goes on sending',
  mayStop: 'The camera may stop sending',
  fails: (failure: string) => `Not received by multicast: the camera ${failure}.`,
  download: 'SDP file',
  downloadOf: (stream: string) => `SDP file of ${stream}`,
};
