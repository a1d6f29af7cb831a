// `holdfast-bench timeline`

import type { Page } from '@playwright/test';
import { percentiles, report } from './bench';
import { expect, signIn, test } from './harness';

const HOUR = 3_600_000_000;

/** From the start of the navigation to the first frame with all bars. */
async function firstPaint(page: Page, span: number): Promise<number> {
  await page.goto(`/timeline?site=shop-1&span=${span}`, { waitUntil: 'commit' });
  const painted = await page.evaluate(async () => {
    const frame = () => new Promise(requestAnimationFrame);
    while (document.querySelectorAll('.tracks .bar').length < 9) await frame();
    await frame();
    return Math.round(performance.now());
  });
  await expect(page.locator('#missing + span')).toContainText('·');
  return painted;
}

/** Pans by a few pixels in every frame, and returns the times between frames. */
function pan(page: Page): Promise<number[]> {
  return page.locator('.tracks').evaluate(async (tracks) => {
    const times: number[] = [];
    for (let frame = 0; frame < 400; frame++) {
      tracks.dispatchEvent(new WheelEvent('wheel', { deltaX: frame < 200 ? -4 : 4, cancelable: true }));
      times.push(await new Promise(requestAnimationFrame));
    }
    return times.slice(1).map((time, index) => time - times[index]);
  });
}

test('timeline of nine cameras', async ({ page }) => {
  await signIn(page);
  await page.goto('/');
  const figures: Record<string, object> = {};
  for (const [name, span] of Object.entries({ hour: HOUR, day: 24 * HOUR, month: 720 * HOUR })) {
    const first_paint_ms = await firstPaint(page, span);
    const frame_ms = percentiles(await pan(page));
    figures[name] = { first_paint_ms, frame_ms };
    expect.soft(first_paint_ms, name).toBeLessThan(500);
    expect.soft(frame_ms.max, name).toBeLessThanOrEqual(50);
  }
  report(figures);
});
