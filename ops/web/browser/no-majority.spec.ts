// A follower of three hub nodes, started by `tests/tests/e2e/nodes.rs`. The actions concern the other two.

import { expect, expectAccessible, rig, signIn, test } from './harness';

test('a hub node that is left alone says that nothing can be taken over, until the others return', async ({ page }) => {
  await signIn(page);
  await page.goto('/');
  await expect(page.locator('.fleet .name')).toBeVisible();
  const banner = page.locator('.banner');
  await expect(banner).toBeHidden();
  await rig.do('kill-hub');
  await expect(banner).toContainText('majority');
  await expectAccessible(page);
  await rig.do('start-hub');
  await expect(banner).toBeHidden();
});
