// The installation that the guide's first pages lead to. The scene is in `tests/tests/e2e/guide/walk.rs`.

import { readFileSync } from 'node:fs';
import type { Schemas } from '../src/lib/api';
import { expect, fill, headline, PASSWORD, press, rig, test } from './harness';

/** Read as text, since the module needs a browser. */
const ROUTES = [...readFileSync('src/frame/routes.ts', 'utf8').matchAll(/\bpath: '(\/[^']*)'/g)].map(
  ([, path]) => path,
);

test('no page has a banner or an error', async ({ page }) => {
  // It opens dozens of pages, some with live pictures.
  test.setTimeout(900_000);
  await page.goto(rig.link);
  await fill(page, { 'User name': 'admin', Password: PASSWORD });
  await press(page, 'Create account');
  await expect(page.getByRole('button', { name: 'Account and administration' })).toBeVisible();

  const get = (path: string) =>
    page.evaluate(async (path): Promise<unknown> => (await fetch(`/api/v1${path}`)).json(), path);
  const { cameras } = (await get('/cameras')) as Schemas['CameraList'];
  const { drills } = (await get('/drills')) as { drills: { id: string }[] };
  const paths = ROUTES.flatMap((route) =>
    route === '/drills/:id'
      ? drills.map(({ id }) => route.replace(':id', id))
      : cameras.map(({ site, camera }) => route.replace(':site', site).replace(':camera', camera)),
  );
  // The guide makes no export and no update.
  const existing = new Set(paths.filter((path) => !path.includes(':id')));
  expect([...existing]).toEqual(expect.arrayContaining(['/', '/problems', '/sites/shop-2/cameras/till']));

  for (const path of existing) {
    await page.goto('about:blank');
    // The banner follows from the list of problems.
    const problems = page.waitForResponse(/\/api\/v1\/problems/);
    await page.goto(path);
    expect(await (await problems).json(), path).toMatchObject({ problems: [] });
    await expect(headline(page), path).toBeAttached();
    await expect(page.locator('.pending'), path).toHaveCount(0);
    expect(await page.locator('.banner').or(page.getByRole('alert')).allInnerTexts(), path).toEqual([]);
  }
});
