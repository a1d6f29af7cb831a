// The players in Chromium. The cameras are in `tests/tests/e2e/browser_guard.rs`.

import { expect, press, review, signIn, test } from './harness';
import { tryPlayers } from './player-steps';
import { expectMoving } from './video';

test.use({ viewport: { width: 800, height: 560 } });

test('a step shows each frame once, both ways and across a takeover', async ({ page }) => {
  await signIn(page);
  await tryPlayers(page, 'door');
});

test('the wall is arranged, a click enlarges a camera with its sound, and another goes back', async ({ page }) => {
  await signIn(page);
  await page.addInitScript(() => {
    const start = Reflect.get(AudioBufferSourceNode.prototype, 'start');
    AudioBufferSourceNode.prototype.start = function (when) {
      if (this.buffer!.getChannelData(0).some((sample) => sample > 0.01))
        document.body.dataset.heard = this.context.state;
      start.call(this, when);
    };
  });
  await page.goto('/live?site=shop-1');
  await press(page, 'Choose cameras');
  for (const name of ['door', 'till']) await page.getByRole('checkbox', { name }).check();
  await press(page, 'Move till up');
  await review(page);
  await page.goto('/live?site=shop-1');
  const pictures = page.getByRole('figure');
  await expect(pictures.first()).toHaveAccessibleName(/till/);
  await press(pictures.first(), 'Enlarge');
  await expect(pictures).toHaveCount(1);
  await expect(page.locator('body')).toHaveAttribute('data-heard', 'running');
  await expectMoving(pictures);
  await Promise.all([page.waitForEvent('download'), press(page, 'Save this frame')]);
  await review(page);

  const clickedUs = Date.now() * 1000;
  await pictures.click();
  await expect(page.locator('figure.big')).toHaveAccessibleName('till');
  await press(page, 'Pause');
  const playhead = (await page.getByRole('slider').getAttribute('aria-valuenow'))!;
  expect(Number(playhead)).toBeGreaterThan(clickedUs - 12e6);
  expect(Number(playhead)).toBeLessThan(Date.now() * 1000 - 8e6);
  for (const name of ['Search', 'Timeline']) await page.getByRole('navigation').getByRole('link', { name }).click();
  await expect(page.getByRole('slider')).toHaveAttribute('aria-valuenow', playhead);
  await expect(page.locator('figure.big')).toHaveAccessibleName('till');

  await press(page, 'Fill the screen');
  await expect.poll(() => page.evaluate(() => document.fullscreenElement?.tagName)).toBe('MAIN');
  await press(page, 'Fill the screen');
  await expect.poll(() => page.evaluate(() => document.fullscreenElement)).toBeNull();

  // What a phone's browser leaves of its screen.
  for (const [width, height] of [
    [390, 664],
    [844, 340],
  ]) {
    await page.setViewportSize({ width, height });
    for (const part of ['figure.big', '[aria-label="Play"]', '.pick[aria-pressed="true"]'])
      await expect(page.locator(part)).toBeInViewport({ ratio: 0.99 });
  }
});
