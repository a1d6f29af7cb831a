// A hub whose changes wait three days, started by `tests/tests/e2e/waits/mod.rs`.

import type { Schemas } from '../src/lib/api';
import { expect, press, review, rig, signIn, test } from './harness';

test('every page warns of a deletion, and one click cancels it', async ({ page }) => {
  await signIn(page);
  await page.goto('/');
  const rules = [{ site: 'shop-1', days: 0.001 }];
  await rig.api('POST', '/retention', { rules, accept_deletion: true, by: '<b>eve</b>' });
  await page.getByRole('alert').getByRole('link', { name: 'Show what will go' }).click();
  const section = page.getByRole('region', { name: 'Deletions that wait' });
  await expect(section).toContainText(/of 1 camera.*till-1.*root \(<b>eve<\/b>\): shortened the retention of shop-1/s);
  await review(page);

  await press(section, 'Cancel the deletion');
  await expect(section).toBeHidden();
  await expect(page.getByRole('alert')).toBeHidden();
  const retention = (await rig.api('GET', '/retention')) as Schemas['RetentionList'];
  expect(retention.rules).toHaveLength(1);
});
