// A pair and a camera's card. The sites are in `tests/tests/e2e/browser_pairs.rs`.

import type { Page } from '@playwright/test';
import type { Schemas } from '../src/lib/api';
import { expect, fill, headline, press, review, rig, signIn, test } from './harness';
import { expectMoving } from './video';

const SECOND = 1_000_000;
const picture = (page: Page, camera: string) => page.getByRole('figure', { name: camera });

const pairs = async () => ((await rig.api('GET', '/pairs')) as Schemas['PairList']).pairs;

/** Waits until the hub has at least two seconds of a camera from this source. */
async function footageFrom(camera: string, source: Schemas['FootageSource']) {
  let found: Schemas['SourcePeriod'] | undefined;
  await expect(async () => {
    const { cameras } = (await rig.api('GET', `/coverage?cameras=shop-a/${camera}&points=5000`)) as Schemas['Bars'];
    found = cameras[0].sources?.find((one) => one.source === source && one.to_us - one.from_us > 2 * SECOND);
    expect(found).toBeDefined();
  }).toPass({ timeout: 180_000, intervals: [500] });
  return found!;
}

async function expectInTimeline(page: Page, camera: string, period: Schemas['SourcePeriod'], words: RegExp) {
  await page.goto(`/timeline?site=shop-a&camera=${camera}&at=${period.from_us + SECOND}&span=${120 * SECOND}`);
  await expect(picture(page, camera)).toHaveAttribute('aria-busy', 'false');
  await expect(page.locator('#what')).toHaveText(words);
  await expect(page.locator(`.tracks .bar .${period.source}`).first()).toBeVisible();
}

test('a site is paired, and the overview says what to do about a camera beyond capacity', async ({ page }) => {
  await signIn(page);
  await page.goto('/');
  await page.getByRole('link', { name: 'Pairs' }).click();
  await expect(headline(page)).toHaveText('No site has a partner yet.');
  await press(page, 'Pair a site');
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('Site', { exact: true }).selectOption('shop-a');
  await dialog.getByLabel('Partner', { exact: true }).selectOption('shop-b');
  await fill(dialog, { 'Keep the copy (days)': '1,000' });
  await expect(dialog.getByRole('button', { name: 'Pair', exact: true })).toBeDisabled();
  await fill(dialog, { 'Keep the copy (days)': '7' });
  await expect(dialog).toContainText(/Partner: .* → shop-b/);
  await review(page);
  expect(await pairs()).toEqual([]);
  await press(dialog, 'Pair');

  await expect(page.getByRole('row', { name: /Beyond the partner’s capacity/ })).toContainText('pair.cameras_max');
  await expect(page.getByRole('row', { name: /1 of 2 cameras/ })).toContainText('7 days');
  await review(page, 'pairs');
  await press(page, 'Change the pair of shop-a');
  await dialog.getByLabel('All cameras, also those added later').uncheck();
  await dialog.getByLabel('till', { exact: true }).check();
  await press(dialog, 'Save');
  await expect(headline(page)).toHaveText('Every paired camera is recorded twice.');
  expect(await pairs()).toMatchObject([{ chosen: ['till'], keep_days_max: 7 }]);
});

test('the partner and the card stand in for a dead recorder', async ({ page }) => {
  await signIn(page);
  await page.goto('/sites/shop-b');
  await expect(page.getByText('No known gaps in 0 cameras.')).toBeVisible();
  await page.goto('/sites/shop-a');
  await expect(page.getByRole('row', { name: /yard/ }).first()).toContainText('Card reaches back');
  await expect(page.getByRole('region', { name: 'Pairs' })).toContainText('Protected');
  await review(page);

  await page.goto('/live?site=shop-a&camera=till');
  const till = picture(page, 'till');
  await expectMoving(till);
  await expect(till).not.toContainClass('standby');
  await press(till, 'Partner');
  await expect(till).toContainClass('standby');
  await expectMoving(till);
  await press(till, 'Site');
  await expect(till).not.toContainClass('standby');

  await rig.do('kill-agent');
  await expect(till).toContainClass('standby');
  await expect(till.locator('.mark')).toHaveText('Partner');
  await expectMoving(till);
  await expectInTimeline(page, 'till', await footageFrom('till', 'partner'), /From the partner/);
  await expect(till).toContainClass('standby');

  await rig.do('start-agent');
  const card = await footageFrom('yard', 'card');
  await expectInTimeline(page, 'yard', card, /From the camera’s card; its time may be off by/);
  await review(page, 'timeline-card');

  await page.goto(`/exports/new?site=shop-a&cameras=till,yard&from=${card.from_us}&to=${card.to_us}`);
  await expect(page.getByText('Includes footage from the partner.')).toBeVisible();
  await press(page, 'Export 2 cameras');
  await expect(headline(page)).toContainText('Ready');
  await expect(page.getByRole('row', { name: /yard/ })).toContainText('from the camera’s card');
  await expect(page.getByRole('row', { name: /till/ })).toContainText('from the partner');
});

test('with the line cut and the recorder dead, the partner’s own pages show its cameras', async ({ page }) => {
  await signIn(page, 'ann', [{ role: 'operator', scope: { sites: ['shop-a'] } }]);
  const headers = { 'Sec-Fetch-Site': 'same-origin' };
  const made = await page.request.post('/api/v1/sites/shop-a/access-code', { headers });
  const { code } = (await made.json()) as { code: string };
  const partner = rig.sites[1].url;
  // Five failures lock the account.
  await expect(async () => {
    const data = { user: 'ann', password: code };
    await expect(await page.request.post(`${partner}/api/v1/sign-in`, { data })).toBeOK();
  }).toPass({ intervals: [2000, 5000, 15_000] });
  await rig.do('cut');
  await rig.do('kill-agent');
  const diedUs = Date.now() * 1000;

  await page.goto(partner);
  await expect(headline(page)).toHaveText('shop-a');
  await expect(page.getByRole('main')).toContainText('Directly at the site’s partner');
  await review(page, 'at-a-partner');
  await page.goto(`${partner}/live`);
  await expectMoving(picture(page, 'till'));
  await page.goto(`${partner}/timeline?site=shop-a&at=${diedUs}&play=1`);
  await expect(page.locator('#what')).toHaveText('From the partner');
  await expectMoving(picture(page, 'till'));
  await rig.do('heal');
  await rig.do('start-agent');
});

test('a pair is ended', async ({ page }) => {
  await signIn(page);
  await page.goto('/pairs');
  await press(page, 'Unpair shop-a');
  await press(page.getByRole('dialog'), 'Unpair');
  await expect(headline(page)).toHaveText('No site has a partner yet.');
});
