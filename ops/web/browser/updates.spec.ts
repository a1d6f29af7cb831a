// Three nodes, started by `tests/tests/e2e/updates/browser.rs`, which also answers for the sites' installers. One node is
// dead, and the browser's keeps no site. shop-1 and shop-2 have pinned the key; shop-3 has no installer.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Page } from '@playwright/test';
import { expect, headline, press, review, rig, signIn, test } from './harness';

const NAME = 'holdfast-site_0.4.1-1_amd64.deb';
const PACKAGE = join(rig.dir, '../operator', NAME);
const SIGNATURE = `${PACKAGE}.minisig`;
const SHOP = '<b>Köln</b> Süd';

const dialog = (page: Page) => page.getByRole('dialog');
const chooser = (page: Page) => dialog(page).getByLabel('Choose files');
const row = (page: Page, name: string) => page.getByRole('row', { name });

async function open(page: Page) {
  await signIn(page);
  await page.goto('/');
  await page.getByRole('link', { name: 'Updates' }).click();
  await press(page, 'Update sites');
}

async function start(page: Page, label: string) {
  await open(page);
  await chooser(page).setInputFiles([PACKAGE, SIGNATURE]);
  await dialog(page).getByLabel('Label', { exact: true }).selectOption(label);
  await press(dialog(page), 'Start the update');
  await expect(page).toHaveURL(/\/updates\/\d+$/);
}

test('a site’s page says whether it takes updates, and the hub’s which commit each node runs', async ({ page }) => {
  await rig.api('PUT', '/sites/shop-1/labels', { wave: '1', name: SHOP });
  await rig.api('PUT', '/sites/shop-2/labels', { wave: '2' });
  await rig.api('PUT', '/sites/shop-3/labels', { wave: '1' });
  await signIn(page);
  const { software, commit } = (await rig.api('GET', '/status')) as { software: string; commit: string | null };
  const version = software.split(' ').at(-1);
  await page.goto('/sites/shop-1');
  await expect(page.locator('.facts')).toContainText(new RegExp(`Version\\s*${version}\\s*Updates\\s*Through the hub`));
  await page.goto('/sites/shop-3');
  await expect(page.locator('.facts')).toContainText(/Updates\s*By hand\s*as it has no installer/);
  await review(page);
  await page.goto('/hub');
  await expect(headline(page)).toHaveText(`${rig.nodes[2]} is down.`);
  await expect(row(page, rig.nodes[0]).first()).toContainText(`${version} ${commit ?? ''}`.trim());
  await review(page);
});

test('wrong files and an interrupted upload start nothing', async ({ page }) => {
  await open(page);
  const begin = dialog(page).getByRole('button', { name: 'Start the update' });
  const refusal = dialog(page).getByRole('alert');
  const file = (name: string, buffer: Buffer) => ({ name, mimeType: 'application/octet-stream', buffer });
  await chooser(page).setInputFiles(file(NAME, readFileSync(PACKAGE).subarray(1)));
  await expect(refusal).toHaveText(`Also choose its signature, ${NAME}.minisig.`);
  await expect(begin).toBeDisabled();
  await review(page);

  await chooser(page).setInputFiles(file(`${NAME}.minisig`, Buffer.from('<h1>Not found</h1>')));
  await expect(refusal).toContainText("not in minisign's format");
  await chooser(page).setInputFiles(SIGNATURE);
  await begin.click();
  await expect(refusal).toContainText("doesn't match its signature");

  await chooser(page).setInputFiles(PACKAGE);
  await expect(refusal).toBeHidden();
  await page.route('**/updates/packages', (route) => route.abort());
  await begin.click();
  await expect(refusal).toContainText('The upload was interrupted');
  await press(dialog(page), 'Cancel');
  await expect(headline(page)).toHaveText('No update is running.');
  expect(await rig.api('GET', '/updates')).toEqual({ updates: [] });
  await review(page);
});

test('a wave shows each site’s way, and names the one that can’t take it', async ({ page }) => {
  await open(page);
  await chooser(page).setInputFiles([PACKAGE, SIGNATURE]);
  await expect(dialog(page)).toContainText('Send version 0.4.1-1 to 2 sites (wave=1)');
  await expect(dialog(page)).toContainText(/1 site will not take it:\s*shop-3: /);
  await review(page);
  await press(dialog(page), 'Start the update');

  await expect(page.getByRole('progressbar', { name: `Download of ${SHOP}` })).toBeVisible();
  await expect(headline(page)).toHaveText('The update to 0.4.1-1 is running: 0 of 2 sites have it.');
  await review(page);
  await expect(row(page, SHOP)).toContainText('Installing');
  await rig.do('install', 0);
  await expect(headline(page)).toHaveText('1 of 2 sites did not get version 0.4.1-1.');
  await expect(page.locator('tbody tr')).toContainText([
    /shop-3\s*Not from a package\s*The site has no installer/,
    'Updated',
  ]);
  await review(page);
});

test('a site that goes back stops its wave, which is a problem until it is dismissed', async ({ page }) => {
  await start(page, 'wave=2');
  await rig.do('go-back', 1);
  await expect(headline(page)).toHaveText('The update to 0.4.1-1 has stopped.');
  await expect(page.locator('.head')).toContainText(/shop-2.*didn't record within 5 minutes/);
  await expect(row(page, 'shop-2')).toContainText('Went back');
  await review(page);

  await page.goto('/problems');
  const problem = page.getByRole('article').filter({ hasText: "didn't record within 5 minutes" });
  await expect(problem).toBeVisible();
  await review(page);
  await problem.getByRole('link', { name: 'Updates' }).click();
  await expect(headline(page)).toHaveText('The update to 0.4.1-1 has stopped.');
  await review(page);
  await row(page, 'wave=2').getByRole('link').click();
  await press(page, 'Dismiss');
  await press(dialog(page), 'Dismiss');
  await expect(headline(page)).toHaveText('The update to 0.4.1-1 was cancelled.');
  await page.goto('/problems');
  await expect(page.getByRole('article').first()).toBeVisible();
  await expect(problem).toBeHidden();
});

test('an update waits for a site that is offline, until it is cancelled', async ({ page }) => {
  await rig.do('kill-agent', 1);
  await start(page, 'wave=2');
  await expect(row(page, 'shop-2')).toContainText(/Offline\s*It gets the update when it returns/);
  await press(page, 'Cancel the update');
  await expect(dialog(page)).toContainText('no further site installs it');
  await review(page);
  await press(dialog(page), 'Cancel the update');
  await expect(page.locator('.head')).toContainText('Cancelled by admin.');
  await expect(row(page, 'shop-2')).toContainText('Skipped');
  await expect(page.getByRole('button', { name: 'Cancel the update' })).toBeHidden();
});

test('an operator sees whether a site takes updates, and can’t start one', async ({ page }) => {
  await signIn(page, 'olga', [{ role: 'operator', scope: 'all' }]);
  await page.goto('/sites/shop-1');
  await expect(page.locator('.facts')).toContainText('Through the hub');
  await expect(page.locator('a[href="/updates"]')).toHaveCount(0);
  await page.goto('/updates');
  await expect(headline(page)).toHaveText('This page is not available to you.');
});
