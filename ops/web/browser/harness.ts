import { execFileSync, spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { test as base, expect, type Locator, type Page } from '@playwright/test';
import type Axe from 'axe-core';
import type { Schemas } from '../src/lib/api';
import { rig } from './rig';

export { expect, rig };
export const PASSWORD = 'correct horse battery';

/** Firefox reports a socket that is refused or cut like an uncaught error. */
const SOCKET_FAILURE = /establish a connection to the server at ws|connection to ws\S+ was interrupted/;

/** Any test fails on an uncaught error, an `alert()` or a violation of the content security policy. */
export const test = base.extend({
  page: async ({ page }, use, info) => {
    const faults: string[] = [];
    page.on('pageerror', (error) => SOCKET_FAILURE.test(error.message) || faults.push(error.stack ?? error.message));
    page.on('console', (message) => /Content.Security.Policy/.test(message.text()) && faults.push(message.text()));
    page.on('dialog', (dialog) => {
      faults.push(`dialog: ${dialog.message()}`);
      void dialog.dismiss();
    });
    const failedRequests: string[] = [];
    page.on('requestfailed', (request) => failedRequests.push(`${request.failure()?.errorText} ${request.url()}`));
    await use(page);
    if (info.status !== 'passed') console.error('The last requests that failed:', failedRequests.slice(-10), faults);
    expect(faults).toEqual([]);
  },
});

/** Gives the browser a session, and creates the account first if necessary. */
export async function signIn(
  page: Page,
  user = 'admin',
  grants: Schemas['Grant'][] = [{ role: 'administrator', scope: 'all', export: true }],
) {
  const { users }: Schemas['UserList'] = await rig.api('GET', '/users');
  if (!users.some((known) => known.user === user))
    await rig.api('POST', '/users', { user, password: PASSWORD, grants });
  await expect(await page.request.post('/api/v1/sign-in', { data: { user, password: PASSWORD } })).toBeOK();
}

/** The page's global, once {@link expectAccessible} has loaded it. */
declare const axe: typeof Axe;
const AXE_FILE = createRequire(import.meta.url).resolve('axe-core/axe.min.js');

/** axe-core finds nothing serious in either theme. */
export async function expectAccessible(page: Page) {
  // Firefox ESR 153 can't be told the theme, and crashes when Playwright fills in a dialog after axe-core has run.
  if (rig.firefox) return;
  // Loading takes longer than checking, so it is done once for each document.
  if (await page.evaluate(() => typeof axe === 'undefined')) await page.evaluate(readFileSync(AXE_FILE, 'utf8'));
  // The themes differ only in colour.
  const themes: ['light' | 'dark', Axe.RunOptions][] = [
    ['light', { runOnly: ['cat.color'], rules: { 'color-contrast-enhanced': { enabled: false } } }],
    ['dark', {}],
  ];
  for (const [colorScheme, options] of themes) {
    await page.emulateMedia({ colorScheme });
    const violations = await page.evaluate(
      async (options) => (await axe.run({ ...options, resultTypes: ['violations'], preload: false })).violations,
      options,
    );
    const serious = violations.filter(({ impact }) => impact === 'serious' || impact === 'critical');
    const found = serious.flatMap(({ id, nodes }) =>
      nodes.map((node) => `${id}: ${node.html}: ${node.failureSummary}`),
    );
    expect(found, `${page.url()}, ${colorScheme}`).toEqual([]);
  }
}

/** With `HOLDFAST_BLESS=1`, writes `docs/screenshots/NAME.png`, reduced to 256 colours, if a page links to it. */
export async function screenshot(page: Page, name: string) {
  if (!process.env.HOLDFAST_BLESS) return;
  if (spawnSync('git', ['grep', '--quiet', `screenshots/${name}.png`, '--', ':/*.md']).status !== 0) return;
  await expect(page.locator('.pending, .picture[aria-busy="true"]')).toHaveCount(0);
  const palette = 'split[a][b];[a]palettegen[p];[b][p]paletteuse=dither=none';
  const args = ['-v', 'error', '-y', '-i', '-', '-vf', palette, `../../docs/screenshots/${name}.png`];
  execFileSync('ffmpeg', args, { input: await page.screenshot() });
}

/** What every page has to pass once its content is there: accessibility, and no sideways scrolling on a phone. */
export async function review(page: Page, name?: string) {
  await expect(page.locator('.pending')).toHaveCount(0);
  await expectAccessible(page);
  if (name) await screenshot(page, name);
  const size = page.viewportSize()!;
  await page.setViewportSize({ width: 390, height: 844 });
  expect(await page.evaluate(() => document.documentElement.scrollWidth), `width of ${page.url()}`).toBe(390);
  await page.setViewportSize(size);
}

export const openAction = (page: Page, name: string) => page.locator('summary', { hasText: name }).click();
export const headline = (page: Page) => page.getByRole('heading', { level: 1 });
export const press = (within: Page | Locator, name: string | RegExp) =>
  within.getByRole('button', { name, exact: true }).click();

/** Fills in fields by their labels. */
export async function fill(within: Page | Locator, fields: Record<string, string>) {
  for (const [label, value] of Object.entries(fields)) await within.getByLabel(label, { exact: true }).fill(value);
}

/** Follows a link and returns the path of the file. */
export async function download(page: Page, name: RegExp) {
  const [file] = await Promise.all([page.waitForEvent('download'), page.getByRole('link', { name }).click()]);
  const path = join(rig.dir, file.suggestedFilename());
  await file.saveAs(path);
  return path;
}
