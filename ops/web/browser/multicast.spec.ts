// The camera `yard` is configured for multicast, but has none.

import { readFileSync } from 'node:fs';
import type { Page } from '@playwright/test';
import { expect, fill, headline, press, review, rig, signIn, test } from './harness';

const config = readFileSync(rig.sites[0].config, 'utf8');
const multicast = (page: Page) => page.getByRole('region', { name: 'Multicast' });

async function expectFile(page: Page) {
  await expect(multicast(page)).toContainText('Multicast has no login.');
  await expect(multicast(page).getByRole('row', { name: 'door' })).toContainText('239.77.0.1:5000');
  const [file] = await Promise.all([page.waitForEvent('download'), press(page, 'SDP file of door, main')]);
  expect(file.suggestedFilename()).toBe('shop-1-door-main.sdp');
  const text = readFileSync(await file.path(), 'utf8');
  expect(text).toContain('c=IN IP4 239.77.0.1');
  expect(rig.holdfast('camera', 'sdp', 'shop-1', 'door', '--at', rig.hub, '--token-file', rig.tokenFile)).toBe(text);
}

test('a camera is added with multicast, and the site’s page has its file', async ({ page }) => {
  await signIn(page);
  await page.goto('/sites/shop-1');
  const yard = multicast(page).getByRole('row', { name: 'yard' });
  await expect(yard).toContainText('Not received by multicast: the camera refuses multicast');
  await expect(yard.getByRole('button')).toHaveCount(0);

  await page.goto('/sites/shop-1/cameras');
  const dialog = page.getByRole('dialog');
  await press(page, 'Add by address');
  await fill(dialog, { 'Camera ID': 'door', 'Stream address': `${/^url = "(rtsp:.*)yard"/m.exec(config)?.[1]}door` });
  await dialog.getByLabel('Transport').selectOption('Multicast, which has no login');
  await expect(dialog).toContainText('Anybody in the cameras’ network can watch');
  await press(dialog, 'Test and save');
  await expect(dialog).toBeHidden();

  await page.goto('/sites/shop-1');
  await expectFile(page);
  await review(page);
  await page.getByRole('link', { name: 'RTSP address of door' }).click();
  await expect(headline(page)).toHaveText('door');
  await expectFile(page);
});

test('without the recorder, the hub says why there is no file', async ({ page }) => {
  await signIn(page);
  await page.route(
    '**/multicast.sdp*',
    async (route) => {
      await rig.do('kill-agent');
      await route.continue();
    },
    { times: 1 },
  );
  await page.goto('/sites/shop-1/cameras/door');
  await press(page, 'SDP file of door, main');
  await expect(page.getByRole('alert')).toContainText('shop-1');
});
