// From a customer's request to her masked copy, under four eyes. See `tests/tests/e2e/privacy/officer.rs`.

import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import type { Page } from '@playwright/test';
import { download, expect, fill, headline, press, review, rig, signIn, test } from './harness';
import { readClocks } from './video';

const fromMs = Math.floor(Date.now() / 1000 - 20) * 1000;

async function open(page: Page, user: string, path: string) {
  await signIn(page, user, [{ role: user === 'officer' ? 'auditor' : 'viewer', scope: 'all' }]);
  await page.goto(path);
}

async function drag(page: Page, from: number[], to: number[]) {
  const { x, y, width, height } = (await page.locator('span.whole-picture').boundingBox())!;
  await page.mouse.move(x + from[0] * width, y + from[1] * height);
  await page.mouse.down();
  await page.mouse.move(x + to[0] * width, y + to[1] * height);
  await page.mouse.up();
}

test('a guard of the tills asks, the officer approves, and the customer gets a masked copy', async ({
  page,
  context,
}) => {
  const dialog = page.getByRole('dialog');
  await open(page, 'officer', '/');
  await open(page, 'guard', '/');
  await signIn(page);
  await page.goto('/accounts');
  await page.getByRole('row', { name: /guard/ }).getByRole('button', { name: /^Edit/ }).click();
  await fill(dialog, { 'Only these cameras': 'Till-*' });
  await dialog.getByLabel('May export footage').check();
  await review(page);
  await press(dialog, 'Save');
  await expect(page.getByRole('row', { name: /guard/ })).toContainText('only till-*, may export');

  await open(page, 'guard', `/timeline?site=shop-1&camera=till-1&at=${fromMs * 1000}`);
  await expect(page.locator('figure.big')).toContainText('need the approval of a second person');
  await review(page);
  await page.goto('/approvals');
  await press(page, 'Ask for approval');
  await dialog.getByLabel('till-1').check();
  await dialog.getByLabel('Also to export it').check();
  await fill(dialog, { Reason: '<b>Request for access' });
  await review(page);
  await press(dialog, 'Ask');
  await expect(page.getByRole('table')).toContainText(/<b>Request for access.*Waits/s);

  await open(page, 'officer', '/approvals');
  await expect(page.getByRole('main')).toContainText('holdfast approval confirm');
  await expect(page.getByRole('link', { name: 'Live' })).toHaveCount(0);
  await rig.api('POST', '/approvers/officer/confirm', {});
  await page.getByRole('link', { name: /^Problems/ }).click();
  const waiting = page.getByRole('article').filter({ hasText: 'waits for an approver' });
  await waiting.waitFor();
  await review(page);
  await waiting.getByRole('link', { name: 'Approvals' }).click();
  await expect(page.getByRole('table')).toContainText('Its footage is kept meanwhile');
  await press(page, 'Approve the request of guard');
  await press(dialog, 'Approve');
  await expect(page.getByRole('table')).toContainText('Approved by officer');
  await review(page);

  await open(page, 'guard', `/timeline?site=shop-1&camera=till-1&at=${fromMs * 1000}`);
  await page.locator('figure.big[aria-busy="false"]').waitFor();
  await page.keyboard.press('i');
  await page.getByRole('link', { name: 'Masked copy' }).click();
  await expect(headline(page)).toHaveText('Masked copy');
  const offBy = (afterMs: number) => async () =>
    Math.abs((await readClocks(page.locator('.picture')))[0].capturedMs - fromMs - afterMs);
  await expect.poll(offBy(0)).toBeLessThan(500);
  await drag(page, [0.1, 0.3], [0.3, 0.9]);
  await page.getByRole('slider').fill('8');
  await drag(page, [0.2, 0.5], [0.8, 0.5]);
  await page.getByRole('slider').fill('4');
  await expect.poll(offBy(4000)).toBeLessThan(500);
  await expect(page.locator('.mask')).toHaveAccessibleName(/40 % from the left/);
  await fill(page, { 'Case number': '15', Reason: 'Request for access' });
  await review(page);
  await press(page, 'Make the masked copy');
  await expect(page.getByRole('table', { name: 'Files' })).toContainText('Masked copy, not the original');
  await review(page);
  await page.getByRole('link', { name: 'Correct the masks' }).click();
  await page.getByRole('slider').fill('4');
  await expect(page.locator('.mask')).toHaveAccessibleName(/40 % from the left/);
  await expect(page.getByLabel('Case number')).toHaveValue('15');
  await page.goBack();
  await press(page, 'Make a link');
  await fill(page, { 'For whom': 'Customer' });
  await press(page, 'Make the link');
  const address = await dialog.locator('.command code').first().innerText();

  await context.clearCookies();
  await page.goto(new URL(address).pathname);
  await press(page, 'Check the files');
  await expect(page.locator('#summary')).toContainText('A masked copy, not the original');
  await review(page);
  const file = await download(page, /_masked.mp4/);
  const verify = (...more: string[]) => spawnSync(join(rig.programs, 'holdfast'), ['verify', file, ...more]).status;
  const trust = ['--ca', rig.authority];
  expect([verify(...trust), verify('--masked'), verify('--masked', ...trust)]).toEqual([1, 1, 0]);

  await open(page, 'officer', '/audit?site=shop-1&camera=till-1');
  await fill(page, { 'Saw footage of': new Date(fromMs + 4000).toISOString() });
  await page.keyboard.press('Enter');
  await expect(page.getByRole('table')).toContainText(/Customer.*guard.*Play/s);
  await review(page);
});

for (const [size, viewport] of Object.entries({
  desk: { width: 1440, height: 900 },
  phone: { width: 390, height: 844 },
})) {
  test(`every page says which right is lacking, and offers to ask: ${size}`, async ({ page }) => {
    const user = `clerk-${size}`;
    const atUs = fromMs * 1000;
    const main = page.getByRole('main');
    const dialog = page.getByRole('dialog');
    const range = `from=${atUs}&to=${atUs + 5e6}`;
    await page.setViewportSize(viewport);
    await signIn(page, user, [{ role: 'operator', scope: 'all', export: true }]);
    await rig.api('POST', '/sites/shop-1/cameras/till-1/events', { kind: 'panic', text: size });
    await page.goto('/live?site=shop-1');
    await expect(page.getByRole('log', { name: 'Alarms' })).toContainText(size);
    await press(page, /^Acknowledge Panic/);

    const exportForm = `/exports/new?site=shop-1&cameras=till-1&${range}`;
    for (const [path, lacksRight] of [
      ['/', false],
      ['/sites/shop-1', false],
      ['/sites/shop-1/cameras/till-1', false],
      ['/problems', false],
      ['/report', false],
      ['/search?kind=refund', true],
      [`/timeline?site=shop-1&camera=till-1&at=${atUs}`, true],
      [`/exports/masked?site=shop-1&camera=till-1&${range}`, true],
      [exportForm, true],
    ] as const) {
      await page.goto(path);
      await expect(headline(page)).toBeAttached();
      await expect(main.getByRole('button', { name: 'Ask for approval' }), path).toHaveCount(+lacksRight);
      await review(page);
      await expect(main, path).not.toContainText(/could not be loaded|in a year|No event matches|approval ask/);
    }

    await press(main, 'Ask for approval');
    await expect(dialog.getByLabel('till-1')).toBeChecked();
    await fill(dialog, { Reason: 'Theft' });
    await press(dialog, 'Ask');
    await expect(main).toContainText('Your request waits for an approver');
    await open(page, 'officer', '/approvals');
    await press(page, `Approve the request of ${user}`);
    await press(dialog, 'Approve');
    await expect(page.getByRole('row', { name: user })).toContainText('Approved by officer');

    await open(page, user, exportForm);
    await expect(main).toContainText('cut copy');
    await main.getByRole('button', { name: /^Export/ }).click();
    await expect(page.getByRole('table', { name: 'Files' })).toContainText('_cut-copy.mp4');
    await review(page);
  });
}

test('one field limits both copies, and the preview and the report say what the site really keeps', async ({
  page,
}) => {
  await signIn(page);
  await page.goto('/sites/shop-1');
  await press(page, 'Change settings');
  const dialog = page.getByRole('dialog');
  await fill(dialog, {
    'Days kept everywhere': '3',
    'Time zone': 'Europe/Berlin',
    'Hours of recording': 'except Mon–Fri 8:00-18:00',
  });
  await review(page);
  await press(dialog, 'Show what changes');
  await expect(dialog).toContainText(/7 days instead of 3/);
  await expect(dialog).toContainText(/hours don.t apply/);
  await review(page);
  for (const tick of await dialog.getByLabel(/^Yes/).all()) await tick.check();
  await press(dialog, /^Save/);
  await expect(dialog).toHaveCount(0);
  await page.goto('/report');
  await expect(page.getByRole('main')).toContainText(/instead of 3 days|3 days.*shop-1/);
  await review(page);
});
