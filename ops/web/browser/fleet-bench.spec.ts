// Run by `holdfast-bench fleet --sites 1000 --browser`, on a quiet machine.

import { report } from './bench';
import { expect, rig, signIn, test } from './harness';

const RUNS = 5;

test('the first page appears within 1 s, and a change within 2 s', async ({ page }) => {
  await signIn(page);
  const browser = await page.context().newCDPSession(page);
  const firstPageMs = [];
  const changeMs = [];
  for (let run = 0; run < RUNS; run++) {
    await browser.send('Network.clearBrowserCache');
    await page.goto('about:blank');
    let loads = 0;
    const reloaded = page.waitForResponse((response) => response.url().includes('/sites?') && ++loads === 2);
    await page.goto('/', { waitUntil: 'commit' });
    // The height is there only after layout.
    const shown = await page.waitForFunction(
      () => document.querySelector('.fleet .goes')?.clientHeight && performance.now(),
    );
    firstPageMs.push(Math.round(Number(await shown.jsonValue())));

    const path = await page.locator('.fleet .name').first().getAttribute('href');
    // Otherwise the change would come with the first load, not through the stream of changes.
    await reloaded;
    const [name, began] = [`Renamed ${run}`, Date.now()];
    await rig.api('PUT', `${path}/labels`, { name });
    await page.waitForFunction((name) => document.querySelector('.fleet')?.textContent.includes(name), name);
    changeMs.push(Date.now() - began);
  }
  report({ first_page_ms: firstPageMs, change_ms: changeMs });
  expect(Math.max(...firstPageMs)).toBeLessThan(1000);
  expect(Math.max(...changeMs)).toBeLessThan(2000);
});
