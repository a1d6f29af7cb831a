// From a refund to a link for the police, while one of three nodes is dead. See `tests/tests/e2e/browser_guard.rs`.

import { execFileSync } from 'node:child_process';
import type { Page } from '@playwright/test';
import type { Schemas } from '../src/lib/api';
import { expect, fill, headline, press, review, rig, signIn, test } from './harness';
import { expectMoving, readClocks } from './video';

const CLICKS_MAX = 15;
const NOTE = '<b>Takes the money';

/** Returns the time of the one refund over 50 by this cashier. */
async function postRefunds(cashier: number): Promise<number> {
  const firstMs = Date.now() - 18_000;
  for (const [index, fields] of [
    { total: 89.9, cashier },
    { total: 12, cashier },
    { total: 60, cashier: 3 },
  ].entries()) {
    await rig.api('POST', '/sites/shop-1/cameras/till-1/events', {
      kind: 'refund',
      start: new Date(firstMs + index * 4000),
      fields,
    });
  }
  return firstMs;
}
/** The frame has 320 × 176 pixels, whatever the zoom, and the band covers none of them. */
async function saveStill(page: Page) {
  const [file] = await Promise.all([
    page.waitForEvent('download'),
    page.getByRole('button', { name: 'Save this frame' }).first().click(),
  ]);
  const args = ['-v', 'error', '-show_entries', 'stream=width,height', '-of', 'csv=p=0', await file.path()];
  const [width, height] = String(execFileSync('ffprobe', args)).split(',').map(Number);
  expect([width >= 320, height > 176]).toEqual([true, true]);
  expect(file.suggestedFilename()).toContain('till-1');
}

for (const [size, viewport] of Object.entries({
  desk: { width: 1440, height: 900 },
  phone: { width: 390, height: 844 },
})) {
  test(`a theft is found, handed over and checked: ${size}`, async ({ page, context }) => {
    const cashier = size === 'desk' ? 7 : 8;
    const refundMs = await postRefunds(cashier);
    let clicks = 0;
    await page.exposeFunction('countClick', () => clicks++);
    await page.addInitScript('addEventListener("pointerdown", () => countClick(), true)');
    await page.setViewportSize(viewport);
    await signIn(page, 'guard', [{ role: 'operator', scope: 'all', export: true }]);
    await page.goto('/search');
    await fill(page, { Fields: `total>50 cashier=${cashier}` });
    await page.keyboard.press('Enter');
    const result = page.locator('.results').getByRole('link');
    await expect(result).toHaveText([/refund.*total 89.9/s]);
    await review(page);
    await result.click();

    const large = page.locator('figure.big');
    await expect(large).toHaveAccessibleName('till-1');
    await expectMoving(large);
    expect(Math.abs((await readClocks(large))[0].capturedMs - refundMs)).toBeLessThan(10_000);
    await expect(page.locator('.screen')).toContainText('total 89.9');
    // A clip begins ten seconds before the moment that is shown, so the guard stops at the refund.
    await page.keyboard.press('Space');
    if (size === 'phone') await press(page, 'Zoom into the picture');
    else await large.hover().then(() => page.mouse.wheel(0, -300));
    await expect
      .poll(async () => (await large.locator('video').boundingBox())!.width / (await large.boundingBox())!.width)
      .toBeGreaterThan(1.2);
    await saveStill(page);
    await press(page, /^Add clip/);
    for (const name of ['aisle', 'entrance']) {
      await page.locator('.pick', { hasText: name }).click();
      await press(page, /^Add clip/);
    }
    await fill(page, { 'Note on clip 1': NOTE, 'Case number': size, Reason: 'False refund' });
    await review(page);
    await press(page, 'Make the case');
    await press(page, 'Make a link');
    await fill(page, { 'For whom': 'Police' });
    if (size === 'desk') await page.getByLabel('With a password').check();
    await press(page, 'Make the link');
    const told = page.getByRole('dialog').locator('.command code');
    await told.first().waitFor();
    const [address, password] = await told.allInnerTexts();
    await review(page);
    const guards = clicks;

    await context.clearCookies();
    await page.goto(new URL(address).pathname);
    if (size === 'desk') {
      await page.getByLabel('Password').fill('0000-0000-0000');
      await page.keyboard.press('Enter');
      await expect(page.getByRole('main')).toContainText("This password doesn't open the link");
      await review(page);
      await page.getByLabel('Password').fill(password.toLowerCase());
      await page.keyboard.press('Enter');
    }
    await expect(headline(page)).toHaveText(`Case ${size}`);
    await expect(page.locator('header')).toContainText(/Sent by guard.*to Police/s);
    const clips = page.locator('.camera');
    await expect(clips).toHaveText([new RegExp(`till-1.*${NOTE}.*total 89.9`, 's'), /aisle/, /entrance/]);
    await press(clips.nth(1), 'Play');
    await expectMoving(clips.nth(1));
    const apart = async () => readClocks(clips).then(([one, other]) => Math.abs(one.capturedMs - other.capturedMs));
    // Videos outside the screen don't play.
    if (size === 'desk') await expect.poll(apart).toBeLessThan(300);
    await press(page, 'Check the files');
    await expect(page.locator('#summary')).toContainText('All 3 originals are intact');
    console.log(`${size}: ${guards} clicks of the guard, and ${clicks - guards} of the recipient`);
    expect(clicks).toBeLessThanOrEqual(CLICKS_MAX);

    await press(clips.first(), 'Next frame');
    await saveStill(page);
    await review(page);
    const { exports } = (await rig.api('GET', '/exports')) as Schemas['ExportList'];
    expect(exports.find((job) => job.case?.number === size)!.stills![0].file!.bytes).toBeGreaterThan(0);
    for (const action of ['saveStill', 'saveStillFromCaseLink'])
      await expect
        .poll(async () => ((await rig.api('GET', `/audit?action=${action}`)) as { records: unknown[] }).records[0])
        .toMatchObject({ camera: 'till-1', outcome: 'done' });
  });
}
