const COOKIE = 'holdfast-refusal';
const TARGET = 'holdfast-target';

/** Why the hub has just refused a single sign-on. Only the first caller gets it. */
export function takeSignOnRefusal(): string | undefined {
  const cookie = document.cookie.split('; ').find((cookie) => cookie.startsWith(`${COOKIE}=`));
  if (!cookie) return undefined;
  document.cookie = `${COOKIE}=; Path=/; Max-Age=0`;
  return new URLSearchParams(cookie).get(COOKIE) || undefined;
}

/** Single sign-on always returns to the start page, so the tab remembers which page was asked for. */
export function keepTarget() {
  // After a refusal, the page that was asked for at first is still wanted.
  if (location.pathname !== '/sign-in') sessionStorage.setItem(TARGET, location.pathname + location.search);
}

/** Only the first caller gets it. */
export function takeTarget(): string | undefined {
  const target = sessionStorage.getItem(TARGET);
  sessionStorage.removeItem(TARGET);
  return target && !target.startsWith('//') ? target : undefined;
}
