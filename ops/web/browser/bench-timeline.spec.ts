// `holdfast-bench timeline`

import type { Page } from '@playwright/test';
import { percentiles, report } from './bench';
import { expect, signIn, test } from './harness';
import { Trace } from './trace';

const HOUR = 3_600_000_000;

/** From the start of the navigation to the first frame with all bars. */
async function firstPaint(page: Page, span: number): Promise<number> {
  await page.goto('about:blank');
  const trace = await Trace.of(page, async () => {
    const gaps = page.waitForResponse(/\/gaps\?/);
    await page.goto(`/timeline?site=shop-1&span=${span}`, { waitUntil: 'commit' });
    await gaps;
    await expect(page.locator('#missing + span')).toContainText('·');
    await page.screenshot(); // waits for a frame
  });
  const markedMs = await page.evaluate(() => performance.getEntriesByName('bars')[0].startTime);
  const mark = trace.find('bars');
  return Math.round(markedMs + (trace.frameAfter(mark).ts - mark.ts) / 1000);
}

function markBars() {
  new MutationObserver((_, observer) => {
    if (document.querySelectorAll('.tracks .bar').length < 9) return;
    performance.mark('bars');
    observer.disconnect();
  }).observe(document, { childList: true, subtree: true });
}

/** Pans in every frame, far enough that more has to be loaded. CPU time tells a slow page from a busy machine. */
async function pan(page: Page) {
  const trace = await Trace.of(page, () =>
    page.locator('.tracks').evaluate(async (tracks) => {
      performance.mark('pan');
      for (let frame = 0; frame < 200; frame++) {
        tracks.dispatchEvent(new WheelEvent('wheel', { deltaX: frame < 100 ? -8 : 8, cancelable: true }));
        await new Promise(requestAnimationFrame);
      }
      performance.mark('panned');
    }),
  );
  const [from, to] = [trace.find('pan'), trace.find('panned')];
  const frames = trace.between('DrawFrame', from, to);
  const tasks = trace.between('RunTask', from, to);
  return {
    frame_ms: percentiles(frames.slice(1).map(({ ts }, index) => (ts - frames[index].ts) / 1000)),
    task_cpu_ms_max: percentiles(tasks.map(({ tdur = 0 }) => tdur / 1000)).max,
  };
}

test('timeline of nine cameras', async ({ page }) => {
  await signIn(page);
  await page.addInitScript(markBars);
  // A browser that has just started is still busy with itself.
  const figures: Record<string, unknown> = { new_browser_first_paint_ms: await firstPaint(page, HOUR) };
  for (const [name, span] of Object.entries({ month: 720 * HOUR, day: 24 * HOUR, hour: HOUR })) {
    const first_paint_ms = await firstPaint(page, span);
    const panned = await pan(page);
    figures[name] = { first_paint_ms, ...panned };
    expect.soft(first_paint_ms, name).toBeLessThan(500);
    expect.soft(panned.frame_ms.max, name).toBeLessThanOrEqual(50);
  }
  report(figures);
});
