// A case of an H.265 and an MJPEG camera with a gap, made by `tests/tests/e2e/browser_case.rs`. One of three nodes is dead, and
// the browser's has neither the footage nor the case. Each picture shows the time of its capture.

import { readFileSync } from 'node:fs';
import type { Locator, Page } from '@playwright/test';
import type { Schemas } from '../src/lib/api';
import { download, expect, headline, press, review, rig, screenshot, signIn, test } from './harness';
import { expectMoving, readClocks } from './video';

const SECOND = 1_000_000;
const CAMERAS = ['Kasse', 'yard'];
const theCase = async () => ((await rig.api('GET', '/exports')) as Schemas['ExportList']).exports[0];
const captured = async (within: Locator) => (await readClocks(within))[0].capturedMs * 1000;

// The site's zone is another one.
test.use({ timezoneId: 'America/New_York' });

/** Has live tiles take all conversions, on a machine of any size. */
const occupyConversions = (page: Page) =>
  page.evaluateHandle(() => {
    const socket = new WebSocket(`ws://${location.host}/api/v1/live`);
    const tiles = Array.from({ length: 9 }, (_, tile) => ({ type: 'watch', tile, site: 'shop-1', camera: 'till-1' }));
    socket.onopen = () => tiles.forEach((tile) => socket.send(JSON.stringify(tile)));
    return new Promise<WebSocket>((resolve) => {
      socket.onmessage = ({ data }) => String(data).includes('no_transcoder') && resolve(socket);
    });
  });

test('the timeline converts both cameras, and shows stills while Live has all conversions', async ({
  page,
  context,
}) => {
  const { from_us, files } = await theCase();
  const afterGap = Math.max(...files.map((file) => file.check!.gaps[0].to_us));
  await signIn(page);
  const wall = await context.newPage();
  await wall.goto('/healthz');
  const socket = await occupyConversions(wall);
  await page.goto(`/timeline?site=shop-1&camera=till-1&at=${from_us + SECOND}&span=${30 * SECOND}`);
  const pictures = CAMERAS.map((name) => page.getByRole('figure', { name }));
  for (const picture of pictures) {
    await expect(picture).toContainText(/converts \d cameras? at a time.*Stills only/s);
    await expect(picture.locator('img')).not.toHaveJSProperty('naturalWidth', 0);
  }
  await review(page);

  await socket.evaluate((socket) => socket.close());
  await wall.close();
  const playhead = async () => Number(await page.getByRole('slider').getAttribute('aria-valuenow'));
  const expectPicturesOfPlayhead = async () => {
    for (const picture of pictures) {
      await expect.poll(async () => Math.abs((await captured(picture)) - (await playhead()))).toBeLessThan(SECOND);
      await expect(picture).toContainText('Converted to H.264');
    }
  };
  await expectPicturesOfPlayhead();
  while ((await playhead()) < afterGap + SECOND) await page.keyboard.press('ArrowRight');
  await expectPicturesOfPlayhead();
  await page.keyboard.press('Space');
  await Promise.all(pictures.map(expectMoving));
});

test('a link plays each camera and checks the originals in one click', async ({ page }) => {
  const { files, authorities } = await theCase();
  const [fingerprint] = authorities!;
  await page.goto(rig.link);
  await expect(headline(page)).toHaveText('Case 7');
  await expect(page.locator('header')).toContainText(/Köln Süd.*Sent by .* to police.*Asia\/Kolkata/s);
  for (const [index, name] of CAMERAS.entries()) {
    const camera = page.getByRole('region', { name });
    await expect(camera.locator('figcaption')).toContainText('Viewing copy, not evidence');
    await expect(camera).toContainText(`Original, the evidence: ${['H.265', 'MJPEG'][index]}`);
    await press(
      camera
        .getByRole('listitem')
        .filter({ hasText: /camera/ })
        .last(),
      'Go there',
    );
    await expectMoving(camera);
    // The time below the video is that of its picture, also after the gap.
    await press(camera, 'Next frame');
    await camera.getByLabel('Position').fill('950');
    const shown = async () => Date.parse(`${await camera.locator('time').innerText()}+05:30`) * 1000;
    await expect.poll(() => captured(camera)).toBeGreaterThan(files[index].check!.gaps[0].to_us);
    await expect.poll(async () => Math.abs((await captured(camera)) - (await shown()))).toBeLessThan(2 * SECOND);
    await expect(camera.locator('.unplayable')).toBeHidden();
  }

  const summary = page.locator('#summary');
  const check = async (typed: string) => {
    await page.getByLabel('fingerprint').fill(typed);
    await expect(summary).toBeEmpty();
    await press(page, 'Check the files');
  };
  await press(page, 'Check the files');
  await expect(summary).toContainText('Both originals are intact; the signer is not checked');
  await check((fingerprint[0] === '0' ? '1' : '0') + fingerprint.slice(1));
  await expect(summary).toHaveText(/^✕ The fingerprint that you typed differs/);
  await expect(page.locator('[data-verdict="failed"]')).toHaveCount(3);
  await check(fingerprint.toLowerCase().replaceAll(':', ' '));
  await expect(summary).toContainText('✓ Both originals are verified');
  await screenshot(page, 'link');
  for (const details of await page.locator('summary').all()) await details.click();
  const zones = (await page.locator('main').innerText()).match(/UTC\S{0,6}|\dZ/g);
  expect(new Set(zones)).toEqual(new Set(['UTC+05:30']));
  await review(page);

  // All that was one use, and one record for each video.
  await expect.poll(async () => (await theCase()).links![0].uses).toBe(1);
  const plays = async () =>
    ((await rig.api('GET', '/audit?action=playFromCaseLink')) as { records: unknown[] }).records;
  await expect.poll(plays).toHaveLength(4);
  const copy = await download(page, /till-1.*viewing-copy\.mp4/);
  expect(readFileSync(copy)).toHaveLength(files[0].viewing_copy!.bytes);
  expect(() => rig.holdfast('verify', copy)).toThrow(
    expect.objectContaining({ stdout: expect.stringMatching(/NOT ok +this is a viewing copy/) }),
  );
  const original = await download(page, /till-1.*\d\.mp4/);
  expect(rig.holdfast('verify', original, '--fingerprint', fingerprint)).toMatch(/^verified/m);
});

test('an original that arrives altered fails, and one that does not arrive is not called damaged', async ({ page }) => {
  const [till, yard] = (await theCase()).files;
  await page.route(
    (url) => url.pathname.endsWith(till.name),
    async (route) => {
      const response = await route.fetch();
      const body = await response.body();
      body[body.indexOf('mdat', 100) + 200] ^= 1;
      await route.fulfill({ response, body });
    },
  );
  await page.route(
    (url) => url.pathname.endsWith(yard.name),
    (route) => route.abort(),
  );
  await page.setViewportSize({ width: 390, height: 844 });
  await page.goto(rig.link);
  await press(page, 'Check the files');
  await expect(page.locator('#summary')).toContainText('1 of 2 originals failed the check');
  await expect(page.getByRole('region', { name: 'yard' })).toContainText(/Not checked.*can't be reached/s);
  const camera = page.getByRole('region', { name: 'Kasse' });
  await expect(camera).toContainText('Altered');
  expect(await camera.innerText()).not.toMatch(/UTC(?!\+05:30)/);
});
