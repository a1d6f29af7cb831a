// `holdfast-bench live`

import type { Page } from '@playwright/test';
import { report, percentiles } from './bench';
import { expect, rig, signIn, test } from './harness';
import { expectMoving, pieceLengthsMs, readClocks } from './video';

const SETTLE_MS = 8000;
const MEASURE_MS = 12_000;
const PIECES = 60;

// Without a graphics card, scaling up the videos would take a whole core.
test.use({ viewport: { width: 800, height: 560 } });

/** From the capture of a picture until the browser shows it. */
async function delay(page: Page) {
  const tiles = page.getByRole('figure');
  await expect(tiles).toHaveCount(16);
  await Promise.all((await tiles.all()).map(expectMoving));
  await page.waitForTimeout(SETTLE_MS);
  const delays = [];
  for (const end = Date.now() + MEASURE_MS; Date.now() < end;) {
    delays.push(...(await readClocks(tiles)).map(({ capturedMs, nowMs }) => nowMs - capturedMs));
    await page.waitForTimeout(470);
  }
  console.error(page.url(), percentiles(delays));
  return percentiles(delays);
}

/** How far apart the pictures of nine cameras are during playback. */
async function spread(page: Page, fromMs: number) {
  await page.goto(`/timeline?at=${fromMs * 1000}`);
  await expect(page.getByRole('figure')).toHaveCount(9);
  await page.getByRole('button', { name: 'Play', exact: true }).click();
  await Promise.all((await page.getByRole('figure').all()).map(expectMoving));
  const spreads = [];
  for (const end = Date.now() + MEASURE_MS; Date.now() < end;) {
    const behind = (await readClocks(page.getByRole('figure'))).map(({ capturedMs, nowMs }) => nowMs - capturedMs);
    spreads.push(Math.max(...behind) - Math.min(...behind));
    await page.waitForTimeout(470);
  }
  return percentiles(spreads);
}

test('delay of 16 live tiles', async ({ page }) => {
  const began = Date.now();
  await signIn(page);
  const [site] = rig.sites;
  const { code } = await (
    await page.request.post(`/api/v1/sites/${site.id}/access-code`, {
      headers: { 'Sec-Fetch-Site': 'same-origin' },
      data: {},
    })
  ).json();
  const signInAtSite = () =>
    page.request.post(`${site.url}/api/v1/sign-in`, { data: { user: 'admin', password: code } });
  await expect(async () => expect(await signInAtSite()).toBeOK()).toPass({ intervals: [3000], timeout: 60_000 });
  await page.goto(`${site.url}/live`);
  const site_ms = await delay(page);
  const playback_spread_ms = await spread(page, began);
  await page.goto('/live');
  const hub_ms = await delay(page);
  const hub_piece_ms = percentiles(await pieceLengthsMs(page, site.id, 'cam-01', PIECES));

  await rig.do('await-protected');
  const killed = Date.now();
  await rig.do('kill-agent');
  const playing = () =>
    [...document.querySelectorAll<HTMLVideoElement>('.standby video')].filter((video) => video.readyState > 1)
      .length === 16;
  await expect.poll(() => page.evaluate(playing), { intervals: [100] }).toBe(true);
  const failover_ms = Date.now() - killed;
  const standby_ms = await delay(page);

  report({ site_ms, hub_ms, hub_piece_ms, standby_ms, failover_ms, playback_spread_ms });
  expect(Math.max(site_ms.p99, hub_ms.p99, standby_ms.p99)).toBeLessThan(1500);
  expect(hub_piece_ms.max).toBeLessThanOrEqual(200);
  expect(playback_spread_ms.p50).toBeLessThan(300);
  expect(failover_ms).toBeLessThan(5000);
});
