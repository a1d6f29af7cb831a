// Live and Timeline, through the failure of a recorder. The cameras are in `tests/tests/e2e/browser_media.rs`.

import type { Page } from '@playwright/test';
import type { Schemas } from '../src/lib/api';
import { percentiles } from './bench';
import { expect, expectAccessible, press, review, rig, screenshot, signIn, test } from './harness';
import { expectMoving, pieceLengthsMs, readClocks } from './video';

const SECOND = 1_000_000;
const DECODES_H265 = rig.firefox;
const WIDTH = process.env.HOLDFAST_BLESS ? 320 : 160;
const picture = (page: Page, camera: string) => page.getByRole('figure', { name: camera });
const captured = async (page: Page) => (await readClocks(picture(page, 'clock')))[0].capturedMs * 1000;
const playhead = async (page: Page) => Number(await page.getByRole('slider').getAttribute('aria-valuenow'));

/** The gap that the first test leaves. */
async function outage(): Promise<Schemas['Gap']> {
  const { gaps }: Schemas['Gaps'] = await rig.api('GET', '/gaps?camera=clock');
  return gaps.filter((gap) => gap.cause === 'host_down').sort((a, b) => a.from_us - b.from_us)[0];
}

test('live pictures continue from the standby while the recorder is dead', async ({ page }) => {
  // Without a graphics card, large videos take most of the test's time.
  if (!process.env.HOLDFAST_BLESS) await page.setViewportSize({ width: 800, height: 560 });
  let sockets = 0;
  page.on('websocket', () => sockets++);
  await signIn(page);
  await page.goto('/live?site=shop-1');
  await Promise.all(['clock', 'door', 'till', 'yard'].map((camera) => expectMoving(picture(page, camera))));
  // Firefox reports no sockets to Playwright.
  if (!rig.firefox) expect(sockets).toBe(1);
  // The archive's fragments last a second.
  expect(percentiles(await pieceLengthsMs(page, 'shop-1', 'clock', 20)).p50).toBeLessThanOrEqual(200);
  if (DECODES_H265) {
    await expect(picture(page, 'yard')).not.toContainText('H.264');
  } else {
    await expect(picture(page, 'till')).toContainText('Sub stream in H.264');
    await expect(picture(page, 'yard')).toContainText('Converted to H.264');
  }
  const clock = picture(page, 'clock');
  await expect(clock).not.toContainClass('standby');

  await rig.do('await-protected');
  await rig.do('kill-agent');
  const killed = Date.now() * 1000;
  await expect(clock).toContainClass('standby');
  await expectMoving(clock);
  const resumed = await captured(page);
  expect(resumed).toBeGreaterThan(killed);
  await expectMoving(picture(page, 'door'));
  await expectAccessible(page);
  await expect.poll(() => captured(page)).toBeGreaterThan(resumed + 5 * SECOND);

  await rig.do('start-agent');
  await expect(clock.getByRole('button', { name: 'Site', pressed: true })).toBeVisible();
  await expect(clock).not.toContainClass('standby');
  await clock.getByRole('button', { name: 'Standby' }).click();
  await expect(clock).toContainClass('standby');
  await expectMoving(clock);
  await screenshot(page, 'live');
  await expect(() => rig.api('POST', '/sites/shop-1/actions', { action: 'failback' })).toPass();
  await expect(clock).not.toContainClass('standby');
  await expectMoving(clock);

  const { records } = await rig.api('GET', '/audit?action=watchLive');
  expect(records).toContainEqual(expect.objectContaining({ who: 'admin', camera: 'door', outcome: 'done' }));
});

test('the timeline scrubs and plays through the failover, and names the cause of the gap', async ({ page }) => {
  const gap = await outage();
  await signIn(page);
  const before = gap.from_us - 3 * SECOND;
  await page.goto(`/timeline?site=shop-1&at=${before}&span=${4 * (gap.to_us - before)}`);
  const clock = picture(page, 'clock');
  const expectPictureOfPlayhead = () =>
    expect.poll(async () => Math.abs((await captured(page)) - (await playhead(page)))).toBeLessThan(2.5 * SECOND);
  await expectPictureOfPlayhead();
  await expect(page.locator('#what')).toHaveText('Recorded at the site');
  if (DECODES_H265) {
    await expect(picture(page, 'yard').locator('video')).toHaveJSProperty('videoWidth', WIDTH);
  } else {
    await expect(picture(page, 'till')).toContainText('Stream “sub”');
    await expect(picture(page, 'yard')).toContainText('Converted to H.264');
    await expect(picture(page, 'yard').locator('video')).toHaveJSProperty('videoWidth', WIDTH);
  }

  const [startDay, startTime] = await Promise.all(
    ['Day', 'Time'].map((label) => page.getByLabel(label, { exact: true }).inputValue()),
  );
  await page.keyboard.press('n');
  await expect.poll(() => playhead(page)).toBeGreaterThan(before);
  await expect(page.getByRole('row', { name: 'Recorder was down' }).first()).toBeVisible();

  const axis = page.getByRole('slider');
  const box = (await axis.boundingBox())!;
  const [from, to] = await axis.evaluate((axis) => [Number(axis.ariaValueMin), Number(axis.ariaValueMax)]);
  const moveTo = (at: number) =>
    page.mouse.move(box.x + (box.width * (at - from)) / (to - from), box.y + 10, { steps: 3 });
  await moveTo((gap.from_us + gap.to_us) / 2);
  await page.mouse.down();
  await page.mouse.up();
  await press(clock, 'Go to the nearest recording');
  await expect(clock).not.toContainClass('empty');
  await expectPictureOfPlayhead();

  await moveTo(before);
  await page.mouse.down();
  await moveTo((gap.from_us + gap.to_us) / 2);
  await expect(clock).toContainText('Not recorded');
  await expect(clock).toContainText('Recorder was down');
  await moveTo(gap.to_us + 3 * SECOND);
  await expect(clock).toContainClass('standby');
  await expectPictureOfPlayhead();
  await moveTo(before);
  await page.mouse.up();
  await expect(clock).not.toContainClass('standby');

  await page.keyboard.press('Space');
  await expect.poll(() => playhead(page)).toBeGreaterThan(gap.to_us);
  await Promise.all([expectMoving(clock), expectMoving(picture(page, 'door'))]);
  await page.keyboard.press('Space');
  await expectPictureOfPlayhead();

  await page.keyboard.press('2');
  await page.getByRole('button', { name: 'Sound' }).click();
  await page.keyboard.press('g');
  await page.keyboard.type(startTime);
  await page.getByLabel('Day', { exact: true }).fill(startDay);
  await page.keyboard.press('Enter');
  await expect.poll(() => playhead(page)).toBe(before - (before % SECOND));
  await page.keyboard.press('Space');
  const door = picture(page, 'door').locator('video');
  const sound = rig.firefox ? 'mozHasAudio' : 'webkitAudioDecodedByteCount';
  await expect.poll(() => door.evaluate((video, sound) => Reflect.get(video, sound), sound)).toBeTruthy();
});

test('a selected range is held and passed to the export page', async ({ page }) => {
  const from = (await outage()).from_us - 2 * SECOND;
  const range = { from_us: from, to_us: from + 9 * SECOND };
  await signIn(page);
  await page.goto(`/timeline?site=shop-1&camera=door&at=${from}&span=${40 * SECOND}`);
  await expect(picture(page, 'door')).toHaveAttribute('aria-busy', 'false');
  for (const key of ['i', 'Shift+ArrowRight', 'ArrowLeft', 'o']) await page.keyboard.press(key);
  await expect(page.locator('.chosen')).toContainText(/9 s · 4 cameras · [\d.]+ s missing/);
  await review(page, 'timeline');

  await page.keyboard.press('h');
  await page.getByLabel('Reason').fill('Case 1187');
  await page.getByRole('button', { name: 'Keep until' }).click();
  await expect(page.locator('.chosen')).toContainText('Placed hold');
  expect((await rig.api('GET', '/holds')).holds.at(-1)).toMatchObject({ ...range, reason: 'Case 1187', by: 'admin' });
  await page.getByRole('link', { name: 'Export…' }).click();
  await expect(page).toHaveURL(
    `/exports/new?site=shop-1&cameras=clock%2Cdoor%2Ctill%2Cyard&from=${from}&to=${range.to_us}`,
  );
});

test('a viewer can select, but neither hold nor export', async ({ page }) => {
  await signIn(page, 'vera', [{ role: 'viewer', scope: 'all', export: false }]);
  await page.goto('/timeline?site=shop-1');
  const lane = page.locator('.tracks .lane').first();
  await lane.dragTo(lane, { sourcePosition: { x: 100, y: 10 }, targetPosition: { x: 300, y: 10 } });
  await expect(page.locator('.chosen').locator('a, button')).toHaveAccessibleName('Clear the selection');
});

test('the socket checks origin, rights and session', async ({ page }) => {
  await signIn(page, 'otto', [{ role: 'viewer', scope: { sites: ['shop-2'] }, export: false }]);
  const handshake = {
    Connection: 'Upgrade',
    Upgrade: 'websocket',
    'Sec-WebSocket-Version': '13',
    'Sec-WebSocket-Key': 'a2V5',
  };
  const foreign = await page.request.get('/api/v1/live', { headers: { ...handshake, Origin: 'http://127.0.0.1:1' } });
  expect(foreign.status()).toBe(403);

  await page.goto('/live');
  const received = await page.evaluate(() => {
    const socket = new WebSocket(`ws://${location.host}/api/v1/live`);
    const messages: string[] = [];
    socket.onopen = () => socket.send(JSON.stringify({ type: 'watch', tile: 1, site: 'shop-1', camera: 'door' }));
    socket.onmessage = ({ data }) => {
      if (!String(data).includes('alive') && messages.push(String(data)) === 1)
        void fetch('/api/v1/session', { method: 'DELETE' });
    };
    return new Promise((resolve) => (socket.onclose = ({ reason }) => resolve([...messages, reason])));
  });
  expect(received).toEqual([expect.stringContaining('otto may not'), expect.stringContaining('session has ended')]);
  const { records } = await rig.api('GET', '/audit?action=watchLive');
  expect(records).toContainEqual(expect.objectContaining({ who: 'otto', camera: 'door', outcome: 'refused' }));
});

test('a tile without a picture says why and since when', async ({ page }) => {
  await signIn(page);
  await rig.do('kill-cameras');
  await page.goto('/live?site=shop-1&camera=door');
  await expect(picture(page, 'door')).toContainText(/No picture since \d\d:\d\d:\d\d\s*The camera does not answer/);
  await review(page);
});
