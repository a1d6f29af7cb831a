// A site behind NAT with a gateway. Its camera's footage stays there until somebody asks for it.

import { expect, fill, press, review, rig, signIn, test } from './harness';

const SECOND = 1_000_000;

test('footage that stays at the site is fetched from the timeline', async ({ page }) => {
  await signIn(page);
  const from = Date.now() * 1000;
  const path = `/sites/shop-1/cameras/till/coverage?from=${from}&to=${from + SECOND}`;
  await expect.poll(() => rig.api('GET', path)).toMatchObject({ spans: expect.arrayOf(inState('at_site')) });
  // Its events arrive all the same.
  await rig.api('POST', '/sites/shop-1/cameras/till/events', { kind: 'sale', start: String(from + SECOND / 2) });
  await page.goto('/search');
  await expect(page.locator('.results')).toContainText('The footage is only at the site');
  await page.goto(`/timeline?site=shop-1&at=${from}&span=${40 * SECOND}`);
  const picture = page.getByRole('figure');
  await expect(picture).toContainText('Kept at the site');
  await page.keyboard.press('i');
  await press(page, 'Fetch from the site');
  await expect(page.locator('.chosen')).toContainText('Asked the site');
  await expect(page.locator('#what')).toHaveText('Recorded at the site');
  await expect(picture).not.toContainClass('empty');
});

test('a gateway is shown, added and revoked', async ({ page }) => {
  await signIn(page);
  await page.goto('/sites/shop-1');
  await expect(page.getByRole('main')).toContainText(/through the gateway/i);
  const gateway = page.getByRole('row', { name: 'Revoke' });
  await expect(gateway).toContainText('Connected');
  await review(page, 'site-gateway');

  await press(page, 'Add a gateway');
  await fill(page, { 'Name of the device': 'router' });
  await page.keyboard.press('Enter');
  await expect(page.getByRole('dialog')).toContainText('holdfast-gateway join');
  await press(page, 'Done');

  await press(gateway, 'Revoke nas-1');
  await press(page.getByRole('dialog'), 'Revoke');
  await expect(page.getByRole('main')).toContainText('The standby can’t reach every camera');
});

function inState(state: string) {
  return expect.objectContaining({ state });
}
