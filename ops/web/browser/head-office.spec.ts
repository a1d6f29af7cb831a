// A support desk, two guards and an auditor, while one of three nodes is dead. See `tests/tests/e2e/browser_head_office.rs`.

import { appendFileSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Page } from '@playwright/test';
import type { Schemas } from '../src/lib/api';
import { expect, fill, headline, press, review, rig, signIn, test } from './harness';
import { expectMoving, readClocks } from './video';

const SIZES = Object.entries({ desk: { width: 1440, height: 900 }, phone: { width: 390, height: 844 } });
const SALES = 1000;
const ALARM_WITHIN_MS = 3000;
const NOTE = '<b>The cleaner';
const VIEWER: Schemas['Grant'] = { role: 'viewer', scope: 'all' };
const EXPORTER: Schemas['Grant'] = { role: 'operator', scope: 'all', export: true };

const sections = (page: Page) => page.getByRole('navigation').first().getByRole('link', { includeHidden: true });

/** Waits until this recorder records both working cameras, and the site's own has a standby ready. */
async function awaitRecorder(by: 'site' | 'standby') {
  await expect(async () => {
    const why = (await rig.api('GET', '/sites/shop-1/why')) as Schemas['SiteExplanation'];
    const recorded = why.recording.cameras.filter((camera) => camera.recorded_now && camera.by === by);
    expect(recorded).toHaveLength(2);
    const ready = Object.values(why.standby_cameras ?? {}).filter((camera) => camera.protected);
    if (by === 'site') expect(ready).toHaveLength(2);
  }).toPass({ timeout: 90_000 });
}

/** The back door's camera reports that somebody has come and gone. */
function intrude() {
  const report = (IsInside: string) =>
    `${JSON.stringify({ topic: 'tns1:RuleEngine/FieldDetector/ObjectsInside', data: { IsInside } })}\n`;
  appendFileSync(join(rig.cameraLogs, 'back-door.events'), report('true') + report('false'));
}

async function sell(count: number) {
  const sale = () => ({ key: crypto.randomUUID(), event: { kind: 'sale', fields: { total: 12, cashier: 7 } } });
  for (let sold = 0; sold < count; sold += 50)
    await rig.api('POST', '/sites/shop-1/cameras/till-1/events/import', { events: Array.from({ length: 50 }, sale) });
}

for (const [size, viewport] of SIZES) {
  test(`the desk finds why a camera fails, and restarts the recorder: ${size}`, async ({ page }) => {
    await awaitRecorder('site');
    await page.setViewportSize(viewport);
    await signIn(page, 'desk', [{ role: 'administrator', scope: { sites: ['shop-1'] } }]);
    await page.goto('/sites/shop-1');
    await review(page);
    await page.getByRole('link', { name: 'Log and restarts' }).click();
    await expect(page.getByRole('row', { name: 'yard' })).toContainText('404');
    await page.getByLabel('Only warnings and errors').check();
    await expect(page.getByRole('region', { name: 'The recorder’s log' })).toContainText(/yard.*404/);
    await review(page);
    const dialog = page.getByRole('dialog');
    await press(page, 'Dialogue with yard');
    await expect(dialog).toContainText(/DESCRIBE.*404/s);
    await review(page);
    await press(dialog, 'Close');

    const [file] = await Promise.all([page.waitForEvent('download'), press(page, 'File for a bug report')]);
    const report = JSON.parse(readFileSync(await file.path(), 'utf8')) as Schemas['SupportReport'];
    expect([Object.keys(report.cameras).length, Object.keys(report.hub_logs).length]).toEqual([3, 2]);
    await expect(page.getByRole('main')).toContainText('It lacks the log of');

    const askedUs = Date.now() * 1000;
    await press(page, 'Restart the recorder');
    await expect(dialog).toContainText(/The standby records 2 cameras.*get a gap: yard/s);
    await review(page);
    await press(dialog, 'Restart');
    await expect(async () => {
      const { starts } = (await rig.api('POST', '/sites/shop-1/recorder-log')) as Schemas['RecorderLog'];
      expect(starts[0].at_us).toBeGreaterThan(askedUs);
    }).toPass({ timeout: 60_000 });
    await page.reload();
    await expect(page.getByRole('main')).toContainText('restarted at the request of desk');
  });
}

for (const by of ['site', 'standby'] as const) {
  test(`one intrusion among many sales reaches two guards, while the ${by} records`, async ({ page, browser }) => {
    await awaitRecorder('site');
    if (by === 'standby') {
      await rig.do('kill-agent');
      await awaitRecorder('standby');
    }
    await signIn(page, 'gina', [VIEWER]);
    const phone = await browser.newPage({ baseURL: rig.nodes[1], viewport: SIZES[1][1], ignoreHTTPSErrors: true });
    await signIn(phone, 'gus', [VIEWER]);
    await page.addInitScript('tones = 0; OscillatorNode.prototype.start = () => tones++');
    await page.addInitScript('OscillatorNode.prototype.stop = () => {}');
    await page.goto('/live?site=shop-1');
    await page.getByRole('main').click({ position: { x: 2, y: 2 } });
    await phone.goto('/alarms');
    await expect(headline(phone)).toContainText('No alarm is');
    await expect(sections(page)).toContainText(['Alarms']);
    await expect(sections(page).filter({ hasText: /Drills|Hub/ })).toHaveCount(0);
    await expectMoving(page.getByRole('figure', { name: 'back-door' }));

    await sell(SALES / 2);
    const atMs = Date.now();
    intrude();
    const selling = sell(SALES / 2);
    const list = page.getByRole('log', { name: 'Alarms' });
    const shown = [list.getByRole('button', { name: /^Intrusion/ }), phone.getByText('1 alarm is open.')];
    const tookMs = await Promise.all(shown.map((one) => one.waitFor().then(() => Date.now() - atMs)));
    console.log(`while the ${by} records, the alarm has reached the guards after ${tookMs.join(' and ')} ms`);
    expect(Math.max(...tookMs)).toBeLessThan(ALARM_WITHIN_MS);
    await selling;
    await expect(list.getByRole('button', { name: /^Acknowledge/ })).toHaveCount(1);
    expect(await page.evaluate('tones')).toBeGreaterThan(0);

    const view = page.getByRole('region', { name: 'The chosen alarm' });
    await expectMoving(view);
    await press(view, 'Play again');
    await expect.poll(async () => (await readClocks(view))[0].capturedMs).toBeLessThan(atMs);
    await review(page, by === 'site' ? 'alarm' : undefined);
    await review(phone);
    await press(page, 'Full screen');
    await expect(page.locator(':fullscreen').getByRole('log', { name: 'Alarms' })).toBeInViewport();
    expect((await page.locator('.wall').boundingBox())!.width).toBeGreaterThan(700);
    await page.evaluate(() => document.exitFullscreen());

    await fill(phone, { 'Note for the other guards (optional)': NOTE });
    await press(phone, 'Acknowledge');
    await expect(list).toBeEmpty();
    await expect(view).toContainText(new RegExp(`Acknowledged by gus.*${NOTE}`, 's'));
    await expect(headline(phone)).toContainText('No alarm is');
    await page.goto('/alarms');
    await expect(page.getByRole('table')).toContainText('Acknowledged by gus');
    await review(page);
    await phone.close();
    if (by === 'standby') await rig.do('start-agent');
  });
}

test('only a live-only wall stays signed in', async ({ page }) => {
  const renew = () => page.request.post('/api/v1/session/renewal', { headers: { 'Sec-Fetch-Site': 'same-origin' } });
  await signIn(page, 'gina', [VIEWER]);
  expect(await (await renew()).text()).toContain('may do more than watch live');

  await signIn(page, 'wall', [{ ...VIEWER, limits: { last_minutes: 0 } }]);
  const [first] = await page.context().cookies();
  await page.clock.install();
  await page.goto('/live');
  await expect(page.getByRole('figure').first()).toBeVisible();
  const [answer] = await Promise.all([page.waitForResponse('**/session/renewal'), page.clock.fastForward('11:00')]);
  expect(answer.status()).toBe(200);
  const [renewed] = await page.context().cookies();
  expect([renewed.value === first.value, renewed.expires >= first.expires]).toEqual([false, true]);
  await expect(await page.request.get('/api/v1/alarms')).toBeOK();
});

for (const [size, viewport] of SIZES) {
  test(`a case is shared with a colleague, and an auditor finds who has access: ${size}`, async ({ page }) => {
    await awaitRecorder('site');
    await page.setViewportSize(viewport);
    await signIn(page, 'maker', [EXPORTER]);
    await page.goto('/search?kind=sale');
    await press(page.getByRole('group', { name: /fields/i }), 'cashier');
    await expect(page.getByLabel('Fields', { exact: true })).toHaveValue('cashier = ');
    await expect(page.getByLabel('Fields', { exact: true })).toBeFocused();
    await review(page);

    await page.goto('/live?site=shop-1&camera=till-1');
    await expectMoving(page.getByRole('figure'));
    const shape = (video: HTMLVideoElement) => [video.videoWidth, video.videoHeight];
    expect(await page.getByRole('figure').locator('video').evaluate(shape)).toEqual([320, 176]);
    await page.getByRole('link', { name: 'Exports' }).focus();
    await page.keyboard.press('Enter');
    await expect(page).toHaveURL(/exports/);
    await expect(page.locator('body')).not.toBeFocused();

    const toUs = (Date.now() - 4000) * 1000;
    const order = { cameras: ['till-1'], from_us: toUs - 2e6, to_us: toUs, case: { number: size, reason: 'Theft' } };
    const headers = { 'Sec-Fetch-Site': 'same-origin' };
    const made = await page.request.post('/api/v1/sites/shop-1/exports', { headers, data: order });
    await expect(made).toBeOK();
    const path = `/exports/${((await made.json()) as { export: Schemas['Job'] }).export.id}`;
    const open = async (user: string, grant: Schemas['Grant']) => {
      await signIn(page, user, [grant]);
      await page.goto(path);
    };
    await open('colleague', EXPORTER);
    await expect(page.getByRole('main')).toContainText("its maker hasn't shared it");
    await open('maker', EXPORTER);
    await expect(page.getByRole('table', { name: 'Files' })).toBeVisible();
    await expect(page.locator('.fingerprint').first()).toBeHidden();
    await press(page, 'Share with colleagues');
    await expect(page.getByRole('button', { name: 'Stop sharing' })).toBeVisible();
    await review(page);
    await open('colleague', EXPORTER);
    await expect(page.getByRole('table', { name: 'Files' })).toBeVisible();
    await expect(page.getByRole('button', { name: /^(Delete|Make a link|Stop sharing)$/ })).toHaveCount(0);
    await expect(await page.request.get(`/api/v1${path}/files/all.zip`)).toBeOK();
    expect((await page.request.delete(`/api/v1${path}`, { headers })).status()).toBe(403);
    await open('doors', { ...EXPORTER, limits: { cameras: ['back-door'] } });
    await expect(page.getByRole('main')).toContainText('no such export');
    expect((await page.request.get(`/api/v1${path}/files/all.zip`)).status()).toBe(404);

    await signIn(page, 'auditor', [{ role: 'auditor', scope: 'all' }]);
    await page.goto('/audit');
    await expect(sections(page)).toContainText([/Audit/, /Accounts/]);
    await review(page);
    await page.getByRole('navigation').getByRole('link', { name: 'Accounts' }).click();
    await expect(page.getByRole('row', { name: 'colleague' })).toBeVisible();
    await expect(page.getByRole('main').getByRole('button')).toHaveCount(0);
    await review(page);
  });
}
