// Three nodes and a locked bucket, started by `tests/tests/e2e/store_buckets.rs`. The browser's node doesn't keep the site.

import { expect, headline, review, rig, signIn, test } from './harness';

test('the hub’s page says what the locks protect and keep, also with a dead node', async ({ page }) => {
  await signIn(page);
  await page.goto('/hub');
  const section = page.getByRole('region', { name: 'Object store' });
  const isLocked = /Locked\s*Stolen credentials can't destroy footage: it is locked for at least 17 s ahead\./;
  await expect(section).toContainText(isLocked);
  await section.getByText('Details', { exact: true }).click();
  await expect(section.locator('code', { hasText: 'dc-hub rebuild --as-of' })).toBeVisible();
  await expect(section).toContainText(/Locks checked\s*\d/);
  await review(page);

  await rig.do('expire');
  await expect(section).toContainText(/Deleted, but still locked\s*[\d.]+ [kM]B\s*until /);
  await review(page);

  await rig.do('kill-hub');
  await expect(headline(page)).toHaveText(`${rig.nodes[0]} is down.`);
  await expect(section).toContainText(isLocked);
  await review(page);
});
