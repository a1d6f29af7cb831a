// A hub with two sites: shop-1 has four cameras, shop-2 has two.

import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Page } from '@playwright/test';
import { download, expect, fill, headline, openAction, press, review, rig, screenshot, signIn, test } from './harness';
import { expectMoving } from './video';

const HOSTILE = '<img src=x onerror=alert(1)>';
let killedUs = 0;

function configure(site: number, change: (text: string) => string) {
  const { config } = rig.sites[site];
  writeFileSync(config, change(readFileSync(config, 'utf8')));
}

const siteState = (page: Page) => page.locator('.title .state');
const known = async () => (await rig.api('GET', '/sites/shop-1/why')).known;

test('sites appear as they connect, and are reached by keyboard', async ({ page }) => {
  await signIn(page, 'wall', [{ role: 'viewer', scope: 'all' }]);
  await page.goto('/');
  await expect(headline(page)).toHaveText('There are no sites to show.');
  configure(0, (text) => `${text}\n[rtsp]\nlisten = "127.0.0.1:0"\n`);
  for (const site of [0, 1]) {
    configure(site, (text) =>
      text
        .replace(/^#time_zone.*/m, 'time_zone = "Africa/Lagos"')
        .replace(/(?<=^id = .*\nname = ")./gm, (first) => first.toUpperCase()),
    );
    await rig.do('start-cameras', site);
    await rig.do('start-agent', site);
  }
  await expect(headline(page)).toHaveText('Both sites are recording.');
  await expect(page.locator('.stills img')).toHaveCount(6);
  for (const key of ['j', 'j', 'k', 'Enter']) await page.keyboard.press(key);
  await expect(headline(page)).toHaveText('shop-1');
  await expect(page.locator('.zone')).toContainText('UTC+01:00');
  await page.keyboard.type('/yard');
  await expect(page.getByRole('option', { name: 'Yard' })).toBeVisible();
  await review(page);
  await page.keyboard.press('Enter');
  await expect(page).toHaveURL(/timeline\?.*site=shop-2/);
});

test('a site gets a name and labels', async ({ page }) => {
  await signIn(page);
  await page.goto('/sites/shop-1');
  await openAction(page, 'Name and labels');
  await press(page, 'Add a label');
  await fill(page, { Name: 'Harbour Road', Label: 'region', Value: 'north' });
  await press(page, 'Save');
  await expect(headline(page)).toHaveText('Harbour Road');
  await rig.api('PUT', '/sites/shop-2/labels', { name: 'Mill Street' });
});

test('a drill is run, and its report prints on one page', async ({ page }) => {
  await signIn(page);
  await rig.do('await-protected');
  await page.goto('/drills');
  await expect(headline(page)).toHaveText('No drill has been run yet.');
  await press(page, 'Run a drill');
  await page.getByLabel('Length').selectOption('10 s');
  await press(page, 'Start the drill');
  await expect(headline(page)).toHaveText(/^Had the recorder died, at most [\d.]+ s/, { timeout: 120_000 });
  await expect(page.locator('.rehearsed tbody tr')).toHaveCount(4);
  await review(page, 'drill');

  const pdf = await page.pdf({ format: 'A4', path: test.info().outputPath('drill.pdf') });
  expect(pdf.toString('latin1').match(/\/Type \/Page\b/g)).toHaveLength(1);
  await page.getByRole('navigation').getByRole('link', { name: 'Drills' }).click();
  await expect(headline(page)).toHaveText('The latest drill passed.');
  await review(page, 'drills');

  await page.goto('/report');
  await expect(page.locator('.report tbody tr')).toHaveCount(2);
  await expect(page.locator('.report tbody a[href^="/drills/"]').first()).toBeVisible();
  await review(page);
  expect(readFileSync(await download(page, /CSV/), 'utf8')).toContain('\r\nshop-2,');
  await page.getByRole('button', { name: 'A year' }).click();
  await expect(page.locator('.report tbody tr').first()).toContainText('% of the period counted');
  await page.emulateMedia({ media: 'print' });
  await expect(page.getByText('Holdfast recording report')).toBeVisible();
  await expect(page.getByText('The time zone is ')).toBeVisible();
  await expect(page.locator('.report details p:visible')).toHaveCount(await page.locator('.report details p').count());
  await page.emulateMedia({ media: 'screen' });
  await page.goto('/drills');

  // Last, since nothing can close the print dialog.
  await page.locator('.past .name').click();
  await page.evaluate(() => addEventListener('beforeprint', () => (document.body.dataset.printed = 'yes')));
  await press(page, 'Print');
  await expect(page.locator('body')).toHaveAttribute('data-printed', 'yes');
});

test('a killed recorder and dead cameras are shown and explained', async ({ page }) => {
  await signIn(page);
  await rig.do('await-protected');
  await page.goto('/');
  await expect(headline(page)).toHaveText('Both sites are recording.');
  killedUs = Date.now() * 1000;
  await rig.do('kill-agent');
  await expect(headline(page)).toHaveText(
    'Both sites are recorded. The recorder of Harbour Road is down, and the standby records.',
  );
  await expect(page.locator('.picture.standby img')).toHaveCount(4);
  await expect(page.locator('.bar .standby').first()).toBeVisible();
  await review(page, 'sites');

  await headline(page).getByRole('link').click();
  await expect(page.locator('.steps .turn').last()).toContainText('hub-1');
  await expect(page.locator('.picture.standby img')).toHaveCount(4);
  await expect(page.getByRole('main')).toContainText('The recorder is down; the standby hub-1 records all 4 cameras.');
  await review(page, 'site');
  await press(page, 'Light or dark');
  await expect(page.locator('html')).toHaveCSS('color-scheme', 'light');
  await screenshot(page, 'site-light');
  await page.evaluate(() => localStorage.clear());

  await rig.do('kill-cameras', 1);
  await page.goto('/problems');
  await expect(headline(page)).toContainText('2 cameras are not being recorded.');
  await expect(page.getByRole('article').first()).toContainText('Mill Street');
  await expect(page.getByRole('row', { name: /Mill Street.*and counting/ }).first()).toBeVisible();
  await review(page, 'problems');
  await rig.do('start-agent');
});

test('an operator acknowledges a problem, and an administrator changes settings', async ({ page }) => {
  await signIn(page, 'night', [{ role: 'operator', scope: { sites: ['shop-2'] } }]);
  await page.goto('/problems');
  // The cameras of Mill Street are still dead.
  const row = page.getByRole('article').first();
  const dialog = page.getByRole('dialog');
  await press(row, 'Acknowledge or silence');
  await fill(dialog, { Note: HOSTILE });
  await press(dialog, 'Acknowledge');
  await expect(row).toContainText(/Acknowledged by \S*night/);
  await expect(page.locator('.silences')).toContainText(HOSTILE);
  await review(page);
  await press(row, 'Undo');
  await expect(page.locator('.silences')).toBeHidden();
  expect(await rig.api('GET', '/silences')).toEqual({ silences: [] });

  const own = async () => (await rig.api('GET', '/sites/shop-2/settings')).own;
  const cameras = { yard: { replicate_sub: 'live' } };
  await rig.api('PUT', '/sites/shop-2/settings', { settings: { site: { cameras } } });
  await signIn(page);
  await page.goto('/sites/shop-2');
  await press(page, 'Change settings');
  await openAction(page, 'More settings');
  await fill(dialog, { 'Time zone': 'Europe/Berlin', 'Days kept at the hub': '0.0001' });
  await review(page);
  await press(dialog, 'Show what changes');
  await expect(dialog.locator('.refusal').first()).toContainText(/deleted at the hub:.*Aisle/s);
  await expect(dialog.getByRole('button', { name: 'Save and delete' })).toBeDisabled();
  await press(dialog, 'Back');
  await openAction(page, 'More settings');
  await fill(dialog, { 'Days kept at the hub': '' });
  await press(dialog, 'Show what changes');
  await expect(dialog.locator('.preview')).toContainText('Europe/Berlin');
  expect(await own()).toMatchObject({ site: { time_zone: null } });
  await press(dialog, 'Save');
  await expect(page.getByRole('row', { name: /^Time zone/ })).toContainText('own file wins', { timeout: 30_000 });
  expect(await own()).toMatchObject({ hub_keep_days_max: null, site: { time_zone: 'Europe/Berlin', cameras } });
  await expect(page.locator('.facts')).toContainText(/Version\s*\d+\.\d+\.\d+/);
  await rig.api('PUT', '/sites/shop-2/settings', { settings: {} });
});

test('an action changes nothing until its preview is confirmed', async ({ page }) => {
  await signIn(page);
  await expect.poll(known).toMatchObject({ life: 'Home' });
  await rig.do('await-protected');
  await page.goto('/sites/shop-1');
  await openAction(page, 'Fail over');
  await fill(page, { Reason: 'Replacing a disk' });
  await expect(page.locator('.preview')).toContainText('Nothing has changed yet');
  await review(page, 'site-action');
  expect(await known()).toMatchObject({ pinned: false });
  await press(page, 'Fail over now');
  await expect.poll(known).toMatchObject({ pinned: true });
  const { recording } = await rig.api('GET', '/sites/shop-1/why');
  expect(recording).toMatchObject({ authority_at_standby: 'hub-1', recorder_down: false });
  await openAction(page, 'Hand back');
  await press(page, 'Hand back now');
  await expect.poll(known).toMatchObject({ life: 'Home' });

  await openAction(page, 'Maintenance');
  await expect(page.getByRole('button', { name: 'Start maintenance' })).toBeEnabled();
  await rig.api('POST', '/sites/shop-1/actions', { action: 'maintenance', for_s: 600 });
  await expect(page.getByText(/Started by .*root/)).toBeVisible();
  await press(page, 'End maintenance');
  await expect.poll(known).toMatchObject({ plan: null });
});

async function openExportOfFailover(page: Page) {
  const { gaps } = await rig.api('GET', `/gaps?site=shop-1&camera=till&min_ms=0&from=${killedUs - 5e6}`);
  const gap = gaps.find((gap: { cause: string }) => gap.cause === 'host_down');
  await page.goto(`/exports/new?site=shop-1&cameras=till&from=${gap.from_us - 8e6}&to=${gap.to_us + 3e6}`);
}

const verify = (video: string, ...trust: string[]) =>
  JSON.parse(
    rig
      .holdfast('verify', video, '--json', ...trust)
      .trim()
      .split('\n')
      .at(-1)!,
  );

let casePage = '';

test('a case across the failover is held, and its one download passes both checkers', async ({ page }) => {
  await signIn(page);
  await openExportOfFailover(page);
  await page.getByLabel('Entrance').check();
  await expect(page.getByText('Some footage is missing')).toBeVisible();
  await page.getByLabel('Also hold this footage').check();
  await fill(page, { 'Case number': '2026/1187' });
  await expect(page.getByText('needs both a number and a reason')).toBeVisible();
  await expect(page.getByRole('button', { name: 'Export 2 cameras' })).toBeDisabled();
  await fill(page, { Reason: 'Drive-off at pump 3' });
  await expect(page.locator('.preview')).toContainText('hold');
  await review(page, 'export');
  await press(page, 'Export 2 cameras');
  await expect(headline(page)).toHaveText(/^Ready: .* from 2 cameras of Harbour Road/);
  casePage = page.url();
  await expect(page.locator('.head')).toContainText(/Case 2026\/1187.*Drive-off at pump 3.*Hold \d+ was placed/s);
  const till = page.getByRole('row', { name: /till.*mp4/ });
  await expect(till).toContainText('Verified');
  await expect(till.getByRole('img')).toHaveAccessibleName(/Missing.*standby/);
  await page.getByText('Till: signers and gaps').click();
  await expect(page.locator('.signers details').first()).toContainText(/recorder of site shop-1.*standby on hub node/s);
  await review(page, 'export-done');

  const folder = join(rig.dir, 'case');
  execFileSync('python3', ['-m', 'zipfile', '-e', await download(page, /^Download all/), folder]);
  const video = join(folder, await till.locator('small').innerText());
  const sha256 = createHash('sha256').update(readFileSync(video)).digest('hex');
  await expect(till).toContainText(sha256);
  await page.locator('details:has(.steps-list) > summary').click();
  const authority = await download(page, /ca\.pem/);
  const [fingerprint, command] = await page.locator('.steps-list code').allInnerTexts();
  expect(verify(video, ...command.split(' ').slice(3))).toMatchObject({
    verdict: 'verified',
    authorities: [fingerprint],
  });
  await page.goto('/audit?action=finishExport');
  await expect(page.getByRole('table')).toContainText(sha256);

  await page.goto(`file://${folder}/report.html`);
  await expect(page.getByRole('main')).toContainText(new RegExp(`Africa/Lagos.*${fingerprint}.*${sha256}`, 's'));
  await page.goto(`file://${folder}/verify.html`);
  const verdict = page.locator('#verdict');
  await page.locator('#video').setInputFiles(video);
  await expect(verdict).toHaveAttribute('data-verdict', 'unchecked');
  await page.locator('#ca').setInputFiles(authority);
  await expect(verdict).toHaveAttribute('data-verdict', 'verified');
  await page.locator('#video').setInputFiles('../../site-agent/serve/tests/released/2be55a4/h264-aac.export.mp4');
  await expect(verdict).toHaveAttribute('data-verdict', 'unsigned');
  await expect(verdict).toContainText('older format 1 proves less');

  const { holds } = await rig.api('GET', '/sites/shop-1/holds');
  expect(holds).toMatchObject([{ cameras: ['entrance', 'till'], reason: expect.stringContaining('2026/1187') }]);
  await rig.api('POST', `/sites/shop-1/holds/${holds[0].hold}/release`, {});
});

test('a link gives the case to somebody without an account, until it is withdrawn', async ({ page, browser }) => {
  await signIn(page);
  await page.goto(casePage);
  const dialog = page.getByRole('dialog');
  await press(page, 'Make a link');
  await fill(dialog, { 'For whom': HOSTILE, Days: '2 weeks' });
  await press(dialog, 'Make the link');
  const link = await dialog.locator('code').innerText();
  await expect(dialog.getByRole('alert')).toContainText(/The recipient.*acme\.name/);
  await review(page);
  await press(dialog, 'Close');

  const police = await browser.newPage();
  await police.goto(link);
  await expect(headline(police)).toHaveText('Case 2026/1187');
  await expect(police.locator('header')).toContainText(`Sent by admin to ${HOSTILE}`);
  for (const camera of ['Till', 'Entrance']) {
    const player = police.getByRole('region', { name: camera }).locator('video');
    await expect(player).toHaveJSProperty('readyState', 4);
  }
  const video = await download(police, /till.*mp4/);
  expect(verify(video, '--ca', rig.authority)).toMatchObject({ exported: { case: { number: '2026/1187' } } });

  await page.reload();
  const row = page.getByRole('row', { name: HOSTILE });
  await expect(row).toContainText(/Ends on.*2 uses/s);
  await press(row, /^Withdraw link 1/);
  await press(dialog, 'Withdraw');
  await expect(row).toContainText('Withdrawn on');
  await police.reload();
  await expect(police.getByRole('main')).toContainText('withdrawn');
  await police.close();
  await row.getByRole('link', { name: '2 uses' }).click();
  await expect(page.locator('tbody tr')).toHaveText([
    /Open case link.*Refused/s,
    /Download from case link.*Done/s,
    /Play from case link.*Done/s,
    /Play from case link.*Done/s,
    /Open case link.*Done/s,
  ]);
});

test('an export has only the footage of the recorder that was chosen', async ({ page }) => {
  await signIn(page);
  await openExportOfFailover(page);
  const standby = await page
    .getByRole('option', { name: /^Only the standby/ })
    .first()
    .innerText();
  await page.getByLabel('Recorder').selectOption(standby);
  await press(page, 'Export 1 camera');
  await expect(headline(page)).toHaveText(/^Ready/);
  await expect(page.getByText('Only a case can be shared')).toBeVisible();
  const { footage } = verify(await download(page, /Download .*mp4/), '--ca', rig.authority);
  expect([...new Set(footage.map((part: { role: string }) => part.role))]).toEqual(['standby']);
});

test('a viewer finds no action and no site that is not allowed', async ({ page }) => {
  const now = Date.now() * 1000;
  await rig.api('POST', '/sites/shop-1/holds', {
    from_us: now - 6e7,
    to_us: now,
    until_us: now + 864e8,
    reason: 'Case 17',
  });
  await signIn(page, 'viewer', [{ role: 'viewer', scope: { label: { name: 'region', value: 'north' } } }]);
  const refused: string[] = [];
  page.on('response', (response) => response.status() === 403 && refused.push(response.url()));
  const pages: [path: string, text: string, controls: RegExp[]][] = [
    ['/sites/shop-1', 'Case 17', [/Access code/]],
    ['/sites/shop-1/cameras/till', 'The RTSP server of the node that answers is off', []],
    ['/sites/shop-1/cameras/attic', 'Harbour Road has no camera attic', []],
    ['/problems', 'Cause', [/Print/]],
    ['/drills', 'Passed', []],
    ...[
      '/hub',
      '/accounts',
      '/audit',
      '/join',
      '/exports',
      '/alerts',
      '/sites/shop-1/cameras',
      '/sites/shop-1/cameras/till/settings',
    ].map((path): (typeof pages)[0] => [path, 'not available to you', []]),
    ['/sites/shop-2', 'There is no site shop-2', []],
  ];
  for (const [path, text, controls] of pages) {
    await page.goto(path);
    await expect(page.getByRole('main')).toContainText(text);
    await expect(page.locator('main :is(button, summary)')).toHaveText(controls);
    await expect(
      page.locator(
        'a:is([href^="/exports"], [href^="/a"]:not([href="/alarms"]), [href="/join"], [href="/hub"], [href$="/cameras"])',
      ),
    ).toHaveCount(0);
    await expect(page.locator('body')).not.toContainText('Mill Street');
  }
  // With one shop, he lands on its pictures.
  await page.goto('/');
  await expect(page).toHaveURL(/\/live/);
  await press(page.getByRole('figure', { name: 'Stockroom' }), 'Enlarge');
  await expect(page.getByRole('button', { name: 'Zoom into the picture' })).toBeVisible();
  await expect(page.getByRole('button', { name: 'Save this frame' })).toBeHidden();
  await page.goto('/sites/shop-1');
  await expect(page.getByRole('main')).toContainText('Case 17');
  await expect(page.locator('body')).not.toContainText(/[Dd]rill|[Bb]acklog|holdfast [a-z]/);
  expect(refused).toEqual([]);
  const still = { data: { at_us: now, has_picture: true }, headers: { 'Sec-Fetch-Site': 'same-origin' } };
  expect(await (await page.request.post('/api/v1/sites/shop-1/cameras/till/stills', still)).text()).toContain(
    'may not export',
  );
});

test('an operator releases a hold', async ({ page }) => {
  await signIn(page, 'operator', [{ role: 'operator', scope: { sites: ['shop-1'] } }]);
  await page.goto('/sites/shop-1');
  await press(page, 'Release');
  await press(page.getByRole('dialog'), 'Release');
  await expect(page.getByRole('heading', { name: 'Holds' })).toBeHidden();
});

test('with an access code, a site shows its cameras while its line is cut', async ({ page, request }) => {
  await signIn(page);
  await page.goto('/sites/shop-1');
  await openAction(page, 'Access code');
  await press(page, 'Create my code');
  const code = await page.locator('.command code').innerText();
  await expect(() =>
    expect(readFileSync(join(rig.dir, 'sites/shop-1/access-codes.json'), 'utf8')).toContain('admin'),
  ).toPass();
  await rig.do('cut');

  const { url } = rig.sites[0];
  await page.goto(url);
  await fill(page, { 'User name': 'admin', 'Access code': code });
  await press(page, 'Sign in');
  await expect(siteState(page)).toHaveText('Recording offline');
  await expect(page.locator('.cameras img')).toHaveCount(4);
  await expect(page.getByRole('link', { name: 'Drills' })).toBeHidden();
  await review(page, 'at-a-site');
  await page.getByRole('link', { name: 'RTSP address of Till' }).click();
  await expect(page.locator('.command code')).toHaveText([/^rtsp:\/\/127\.0\.0\.1:[1-9]\d+\/shop-1\/till\/main$/]);
  await expect(page.getByRole('main')).toContainText(/own machine.*watch_token/s);
  await review(page);
  await page.goto(`${url}/live?camera=till`);
  await expectMoving(page.getByRole('figure'));

  const [cookie] = await page.context().cookies(url);
  await press(page, 'Account and administration');
  await page.getByRole('menuitem', { name: 'Sign out' }).click();
  await expect(headline(page)).toHaveText('Sign in');
  const reused = await request.get(`${url}/api/v1/session`, { headers: { Cookie: `${cookie.name}=${cookie.value}` } });
  expect(reused.status()).toBe(401);
  await rig.do('heal');
});

test('a hostile camera name is shown as text everywhere', async ({ page }) => {
  await rig.do('kill-agent');
  configure(0, (text) => text.replace('name = "Till"', `name = "${HOSTILE}"`));
  await rig.do('start-agent');
  await rig.do('await-recording');
  await rig.api('PUT', '/sites/shop-2/labels', { name: HOSTILE });
  await signIn(page);
  const [drill] = (await rig.api('GET', '/drills')).drills;
  for (const path of [
    '/',
    '/sites/shop-1',
    '/sites/shop-1/cameras',
    '/sites/shop-1/cameras/till',
    '/sites/shop-1/cameras/till/settings',
    '/problems',
    '/live',
    '/timeline',
    '/exports',
    `/drills/${drill.id}`,
  ]) {
    await page.goto(`${path}?site=shop-1`);
    await expect(page.getByRole('main').getByText(HOSTILE).filter({ visible: true }).first(), path).toBeVisible();
    await expect(page.locator('img[onerror]')).toHaveCount(0);
  }
  await page.keyboard.type('/onerror till');
  await expect(page.getByRole('option')).toContainText(HOSTILE);
});
