// The hub receives only the camera's sub stream, and one of its three nodes is dead.

import type { Page } from '@playwright/test';
import { expect, fill, headline, press, review, rig, signIn, test } from './harness';
import { expectMoving } from './video';

const SECOND = 1_000_000;
const MAIN_WIDTH = 320;
const SUB_WIDTH = 160;
const LOWER = 'Lower quality (sub)';

const picture = (page: Page) => page.getByRole('figure');

async function expectStream(page: Page, width: number) {
  await expect(picture(page).locator('video')).toHaveJSProperty('videoWidth', width);
  await expect(picture(page)).not.toContainClass('empty');
  await expect(picture(page).getByText(LOWER)).toBeVisible({ visible: width === SUB_WIDTH });
}

/** Waits for the next six seconds of the sub stream. */
async function record() {
  const from = Date.now() * 1000 + 3 * SECOND;
  const to = from + 6 * SECOND;
  const path = `/sites/shop-1/cameras/till-1/coverage?stream=sub&summary=1&from=${from}&to=${to}`;
  await expect.poll(() => rig.api('GET', path)).toMatchObject({ spans: [{ state: 'recorded' }] });
  return { from, to };
}

test.beforeEach(({ page }) => expect(() => signIn(page)).toPass({ timeout: 60_000 }));

test('the timeline of a whole day plays the sub stream until one click has fetched the main stream', async ({
  page,
}) => {
  const { from } = await record();
  await page.goto(`/timeline?site=shop-1&at=${from}&span=${86_400 * SECOND}`);
  await expectStream(page, SUB_WIDTH);
  await expect(page.locator('#what')).toHaveText('Lower quality; the main stream is at the site');
  await press(page, 'Fetch full quality');
  await expectStream(page, MAIN_WIDTH);

  // Playing goes on beyond what was fetched.
  await press(page, 'Play');
  await expectStream(page, SUB_WIDTH);
  await expectMoving(picture(page));
});

test('an export has the sub stream, and one click makes it again in full quality', async ({ page }) => {
  const { from, to } = await record();
  await page.goto(`/timeline?site=shop-1&from=${from}&to=${to}&span=${120 * SECOND}`);
  await expectStream(page, SUB_WIDTH);
  await review(page);
  await page.getByRole('link', { name: 'Export…' }).click();
  await expect(page.getByRole('main')).toContainText('a file in lower quality is added');
  await expect(page.locator('.pickers img')).toBeVisible();
  await review(page);
  await press(page, 'Export 1 camera');
  const files = page.getByRole('table', { name: 'Files' });
  await expect(files).toContainText(LOWER);
  await review(page);
  await press(page, 'Fetch full quality');
  await expect(files).toContainText('till-1_main');
  await expect(files).not.toContainText(LOWER);
});

test('Live says that it shows the sub stream, and replays the last seconds in full quality', async ({ page }) => {
  await page.goto('/live?site=shop-1');
  await expectStream(page, SUB_WIDTH);
  await review(page);
  const { from } = await record();
  await press(page, 'Last 30 s in full quality');
  await expectStream(page, MAIN_WIDTH);
  await page.goto(`/timeline?site=shop-1&at=${from}`);
  await expectStream(page, MAIN_WIDTH);
});

test('a takeover of only the sub stream is watched, played back and handed over', async ({ page }) => {
  const fetchButton = page.getByRole('button', { name: 'full quality' });
  await page.goto('/live?site=shop-1');
  await rig.do('await-protected');
  await rig.do('kill-agent');
  await expect(picture(page)).toContainClass('standby');
  await expectStream(page, SUB_WIDTH);
  await expect(fetchButton).toBeHidden();

  const { from, to } = await record();
  await page.goto(`/timeline?site=shop-1&from=${from}&to=${to}&span=${120 * SECOND}`);
  await expectStream(page, SUB_WIDTH);
  await expect(page.locator('#what')).toHaveText('Recorded by the standby, in lower quality');
  await expect(fetchButton).toBeHidden();
  await review(page);

  await press(page, 'Add clip');
  await fill(page, { 'Case number': '7', Reason: 'Break-in' });
  await press(page, 'Make the case');
  await expect(headline(page)).toContainText('Ready');
  await expect(page.getByRole('row', { name: LOWER })).toContainText('Verified');
  await expect(page.getByRole('main')).toContainText('The full quality can’t be fetched');

  const order = { recipient: 'police', until_us: to + 86_400 * SECOND };
  const link = (await rig.api('POST', `${new URL(page.url()).pathname}/links`, order)) as { path: string };
  await page.goto(link.path);
  await expect(page.getByRole('region', { name: 'stream sub' })).toContainText('lower quality');
  await expect(page.locator('video')).toHaveJSProperty('videoWidth', SUB_WIDTH);
  await review(page);
});
