// Two nodes in the domain `east` and one in `west`, without a store, started by `tests/tests/e2e/domains.rs`.

import { expect, review, signIn, test } from './harness';

test('the hub’s page answers for the loss of each domain', async ({ page }) => {
  await signIn(page);
  await page.goto('/hub');
  const table = page.getByRole('table', { name: 'If a domain is lost' });
  const cells = (domain: RegExp) => table.getByRole('row', { name: domain }).getByRole('cell');
  await expect(cells(/^east/)).toContainText(['hub-1 and hub-2', 'Lost', 'None', 'Lost', 'Lost for']);
  await expect(cells(/^west/)).toContainText(['hub-3', 'Kept', 'For every site', 'hub-1']);
  await expect(page.getByRole('link', { name: /no majority without domain east/i })).toBeVisible();
  await review(page, 'hub-domains');
});
