// The link that `holdfast try` prints. The scene is in `tests/tests/e2e/trial.rs`.

import { expect, headline, rig, test } from './harness';
import { expectMoving } from './video';

test('the link is signed in, and its picture moves whoever records it', async ({ page }) => {
  await page.goto(rig.link);
  const picture = page.getByRole('figure', { name: 'generated' });
  await expectMoving(picture);
  expect(page.url()).not.toContain('password');
  await rig.do('kill-agent');
  await expect(picture).toHaveClass(/standby/);
  await expectMoving(picture);
  await rig.do('start-agent');
  await expect(picture).not.toHaveClass(/standby/);
  await expectMoving(picture);
});

test('under any other name of the hub, it only fills in the form', async ({ page }) => {
  const link = rig.link.replace('127.0.0.1', 'localhost');
  await page.goto(link);
  await expect(headline(page)).toHaveText('Sign in');
  expect(page.url()).toBe(link);
});
