import { count } from '../../lib/count';

export const factorTexts = {
  title: 'Second factor',
  setUp: 'Set up a second factor',
  required: 'This hub asks for a code from an authenticator app at each sign-in. Set one up to continue.',
  scan: 'Scan this with an authenticator app on your phone, or type the key below into the app.',
  qrCode: 'QR code for your authenticator app',
  code: 'Code',
  codeHint: 'From your authenticator app, or one of your recovery codes.',
  newCode: 'Code that the app shows',
  oldCode: 'Code of your present app, or a recovery code',
  confirm: 'Turn on',
  ends: 'You will be signed out everywhere else, and your access codes for sites end.',
  isOn: (left: number) => `Your second factor is on. You have ${count(left, 'recovery code')} left.`,
  restored: 'The hub was restored from a backup, so only recovery codes work until you set up your app again.',
  replace: 'Replace',
  replaceText: 'Replace it if you have a new phone or need new recovery codes. The earlier ones then stop working.',
  atProvider:
    'You sign in with single sign-on only, which has its own second factor if your organization asks for one.',
  saveCodes: 'Save your recovery codes',
  saveCodesText: 'Each of them signs you in once if your phone is lost. They are not shown again.',
  saved: 'I have saved them',
  has: 'With a second factor',
  reset: 'Reset second factor',
  resetOf: (user: string) => `Reset second factor of ${user}`,
  resetText:
    'The account is signed out everywhere. Its password alone then signs in, until its owner sets up a new app.',
};

export const removalTexts = {
  made: 'It has made these, itself or through its tokens:',
  token: (name: string, by: string) => `Token ${name}, made by ${by}`,
  link: (number: string, recipient: string, by: string) => `Link to case ${number} for ${recipient}, made by ${by}`,
  joinTokens: (names: string[]) => `${count(names.length, 'unused join token')}: ${names.join(', ')}`,
  adminLink: 'The unused link for a new administrator',
  endAll: 'End these too',
  stay: 'Without the tick they go on working.',
};
