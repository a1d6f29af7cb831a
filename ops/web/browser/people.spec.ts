// A hub that requires a second factor. `tests/tests/e2e/people` has made the account `ada`, which has
// made a token and the link of a case.

import { execFileSync } from 'node:child_process';
import type { Page } from '@playwright/test';
import type { Schemas } from '../src/lib/api';
import { expect, fill, headline, PASSWORD, press, review, rig, test } from './harness';

function appCode(key: string, aheadS = 0): string {
  const now = `--now=@${Math.floor(Date.now() / 1000) + aheadS}`;
  return execFileSync('oathtool', ['--totp', '--base32', now, key], { encoding: 'utf8' }).trim();
}

async function enterPassword(page: Page) {
  await fill(page, { 'User name': 'nora', Password: PASSWORD });
  await press(page, 'Sign in');
}

async function choose(page: Page, item: string) {
  await press(page, 'Account and administration');
  await page.getByRole('menuitem', { name: item }).click();
}

test('an administrator sets up a second factor, signs in with it, and removes somebody with all they made', async ({
  page,
}) => {
  const grants = [{ role: 'administrator', scope: 'all' }];
  await rig.api('POST', '/users', { user: 'nora', password: PASSWORD, grants });
  await page.goto('/accounts');
  await enterPassword(page);
  await expect(headline(page)).toHaveText('Set up a second factor');
  const qrCode = page.getByRole('img', { name: /QR code/ });
  await expect.poll(() => qrCode.evaluate((image: HTMLImageElement) => image.naturalWidth)).toBeGreaterThan(0);
  await review(page);
  await expect(page.locator('code')).toBeInViewport({ ratio: 1 });
  const key = await page.locator('code').innerText();
  await fill(page, { 'Code that the app shows': appCode(key), 'Current password': PASSWORD });
  await press(page, 'Turn on');
  await expect(headline(page)).toHaveText('Save your recovery codes');
  const recoveryCodes = (await page.locator('code').innerText()).split('\n');
  expect(recoveryCodes).toHaveLength(10);
  await review(page);
  await press(page, 'I have saved them');

  await choose(page, 'Sign out');
  await enterPassword(page);
  await expect(page.getByLabel('Code', { exact: true })).toBeFocused();
  await fill(page, { Code: appCode(key, -120) });
  await press(page, 'Sign in');
  await expect(page.getByRole('alert')).toContainText('The code is wrong');
  await fill(page, { Code: appCode(key, 30) });
  await press(page, 'Sign in');

  const dialog = page.getByRole('dialog');
  await choose(page, 'Second factor');
  await expect(dialog).toContainText('10 recovery codes left');
  await press(dialog, 'Replace');
  const newKey = await dialog.locator('code').innerText();
  await fill(dialog, {
    'Code that the app shows': appCode(newKey),
    'Code of your present app, or a recovery code': recoveryCodes[0],
    'Current password': PASSWORD,
  });
  await press(dialog, 'Replace');
  await expect(headline(page)).toHaveText('Save your recovery codes');
  await expect(page.locator('code')).not.toContainText(recoveryCodes[1]);
  await press(page, 'I have saved them');

  await choose(page, 'Accounts and tokens');
  await press(page, 'Remove ada');
  await expect(dialog.getByRole('listitem')).toHaveText([
    'Token of-ada, made by ada',
    'Link to case 7 for police, made by ada',
  ]);
  await dialog.getByLabel('End these too').check();
  await review(page);
  await press(dialog, 'Remove');
  await expect(dialog).toBeHidden();
  await expect(page.getByRole('row', { name: /of-ada/ })).toBeHidden();
  const { exports } = (await rig.api('GET', '/exports')) as Schemas['ExportList'];
  const links = exports.flatMap((job) => job.links ?? []);
  expect(links.find((link) => link.recipient === 'police')?.withdrawn_us).toBeTruthy();

  await press(page, 'Reset second factor of nora');
  await press(dialog, 'Reset second factor');
  await enterPassword(page);
  await expect(headline(page)).toHaveText('Set up a second factor');
  expect(JSON.stringify(await rig.api('GET', '/audit?action=resetSecondFactor'))).toContain(
    'codes of nora are removed',
  );
});
