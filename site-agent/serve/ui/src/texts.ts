// Every text of the interface. A translation is another object of this shape.

const locale = 'en-GB';
const number = new Intl.NumberFormat(locale).format;
const count = (n: number, one: string, many = `${one}s`) => `${number(n)} ${n === 1 ? one : many}`;

const live = {
  title: 'Live',
};

const timeline = {
  title: 'Timeline',
};

export const t = {
  locale,
  number,
  live,
  timeline,

  units: {
    millis: (n: number) => `${number(n)} ms`,
    seconds: (n: number) => `${number(n)} s`,
    minutes: (n: number) => `${n} min`,
    hours: (n: number) => `${n} h`,
    days: (n: number) => count(n, 'day'),
    cameras: (n: number) => count(n, 'camera'),
  },

  common: {
    cancel: 'Cancel',
    close: 'Close',
    loading: 'Loading…',
    retry: 'Try again',
    noAnswer: 'The server does not answer.',
    httpStatus: (status: number) => `The server answered with status ${status}.`,
  },

  bar: {
    recorded: 'Recorded at the site',
    standby: 'Recorded by the standby',
    at_site: 'Kept at the site',
    arriving: 'Still to arrive',
    unknown: 'Not known yet',
    expired: 'Expired',
    not_scheduled: 'Not scheduled',
    missing: 'Missing',
  },
};
