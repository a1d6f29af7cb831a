// A hub with a store and no cache, started by `tests/tests/e2e/store_status.rs`.

import type { Schemas } from '../src/lib/api';
import { expect, headline, review, rig, signIn, test } from './harness';

const SECOND = 1_000_000;

test('the hub’s page and the timeline say that the store fails, until it is back', async ({ page }) => {
  await signIn(page);
  await page.goto('/hub');
  const section = page.getByRole('region', { name: 'Object store' });
  await expect(section).toContainText(/Working\s*All that the hub had received by/);
  await expect(section).toContainText(/Not locked\s*Stolen credentials could destroy all footage: a folder/);
  await review(page);
  const atUs = Date.now() * 1000;
  await expect(async () => {
    const store = (await rig.api('GET', '/store')) as Schemas['StoreStatus'];
    expect(store.stored_until_us).toBeGreaterThan(atUs + 5 * SECOND);
    expect(store.cached_bytes).toBe(0);
  }).toPass({ intervals: [300] });

  await rig.do('take-store');
  await expect(headline(page)).toHaveText('The object store is failing.');
  await review(page);
  await page.goto(`/timeline?site=shop-1&at=${atUs}&span=${60 * SECOND}`);
  const picture = page.getByRole('figure');
  await expect(picture).toContainText('object store');

  await rig.do('return-store');
  await expect(picture).not.toContainText('object store');
  await expect(picture).toHaveAttribute('aria-busy', 'false');
});
