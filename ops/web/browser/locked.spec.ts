// A recorder at a new address and a hub with a dead node, started by `tests/tests/e2e/privacy/encryption.rs`.

import { expect, review, rig, signIn, test } from './harness';

test('the hub says how to unlock footage, and the site’s timeline shows it as locked', async ({ page }) => {
  await signIn(page);
  await page.goto('/problems');
  await expect(page.getByRole('main')).toContainText('holdfast encryption confirm');
  await review(page);

  const request = { headers: { 'Sec-Fetch-Site': 'same-origin' }, data: {} };
  const granted = await page.request.post('/api/v1/sites/shop-1/access-code', request);
  const { code } = (await granted.json()) as { code: string };
  const signInAtSite = () =>
    page.request.post(`${rig.sites[0].url}/api/v1/sign-in`, { data: { user: 'admin', password: code } });
  await expect(async () => expect(await signInAtSite()).toBeOK()).toPass({ intervals: [3000], timeout: 60_000 });
  await page.goto(rig.sites[0].url + rig.link);
  await expect(page.getByRole('main')).toContainText('Locked');
  await review(page);
});
