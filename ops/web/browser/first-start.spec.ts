// A hub without accounts or sites.

import { execFileSync, spawn } from 'node:child_process';
import { mkdirSync, openSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Schemas } from '../src/lib/api';
import { expect, fill, headline, openAction, PASSWORD, press, review, rig, signIn, test } from './harness';

const network = rig.sites[0];
const SITE_ZONE = 'Europe/Berlin';

/** Starts a program in the site's network. It ends with the tests. Returns a reader of its log. */
function startAtSite(name: string, command: string[], env = {}) {
  const file = join(rig.dir, 'logs', `${name}.log`);
  const log = openSync(file, 'a');
  const args = ['--pdeathsig', 'KILL', 'ip', 'netns', 'exec', network.namespace, ...command];
  spawn('setpriv', args, { stdio: ['ignore', log, log], env: { ...process.env, ...env } }).unref();
  return () => readFileSync(file, 'utf8');
}

function joinAndRun(site: string, command: string, env: Record<string, string>) {
  const [agent, dir] = [join(rig.programs, 'site-agent'), join(rig.dir, site)];
  const config = join(dir, 'site.toml');
  mkdirSync(dir);
  execFileSync(agent, [...command.replace(/^(sudo )?site-agent /, '').split(' '), '--config', config]);
  // The hub serves HTTP on loopback only, so the machine joins from there and then moves into the site's network.
  writeFileSync(config, readFileSync(config, 'utf8').replace(/^address = "[^:]+/m, `address = "${network.hubAddress}`));
  startAtSite(site, [agent, 'run', '--config', config], {
    HOLDFAST__ARCHIVE__DIR: join(dir, 'archive'),
    HOLDFAST__ARCHIVE__FREE_LOW_MB: '12',
    ...env,
  });
}

async function startCameras(users: Record<string, string>) {
  const cameras = Object.entries(users).map(
    ([id, user]) =>
      `--camera=${id}=size=${process.env.HOLDFAST_BLESS ? '384x216' : '192x108'},fps=10,gop=10,kbit=300,scene=${id},audio=aac,onvif=wsse,user=${user},password=${user}-secret`,
  );
  const server = ['/usr/bin/python3', '../../tests/testbed/camera/camera_server.py', '--discovery'];
  const log = startAtSite('cameras', [
    ...server,
    `--address=${network.address}`,
    `--log-dir=${rig.dir}/frames`,
    ...cameras,
  ]);
  await expect.poll(log).toContain('ready');
}

test('the JavaScript without hls.js is under 250 kB as it is served', async ({ request }) => {
  const scripts = readdirSync(join(process.env.HOLDFAST_UI_DIR ?? 'dist/web', 'assets')).filter(
    (name) => name.endsWith('.js') && !name.startsWith('hls'),
  );
  let bytes = 0;
  for (const name of scripts) {
    const headers = (await request.get(`/assets/${name}`)).headers();
    expect(headers).toMatchObject({
      'content-encoding': 'gzip',
      'cache-control': expect.stringContaining('immutable'),
    });
    bytes += Number(headers['content-length']);
  }
  console.log(`${bytes} bytes of compressed JavaScript`);
  expect(bytes).toBeGreaterThan(0);
  expect(bytes).toBeLessThan(250_000);
  expect((await request.get('/')).headers()['content-security-policy']).toContain(
    "default-src 'none'; script-src 'self';",
  );
});

test('the link in the log creates the first administrator, once', async ({ page }) => {
  await page.goto('/');
  await expect(page.getByText('This hub has no administrator yet')).toBeVisible();
  const link = () => /\/welcome#[\w-]+/.exec(readFileSync(rig.hubLog, 'utf8'))?.[0];
  await expect.poll(link).toBeDefined();
  await page.goto(link()!);
  await fill(page, { 'User name': 'admin', Password: PASSWORD });
  await review(page, 'first-start');
  await press(page, 'Create account');
  await expect(headline(page)).toHaveText('Add your first site');
  await review(page);

  await page.goto(link()!);
  await fill(page, { 'User name': 'second', Password: PASSWORD });
  await press(page, 'Create account');
  await expect(page.getByRole('alert')).toContainText('link');
});

test('a site joins, and its cameras are found and recorded', async ({ page }) => {
  await startCameras({ till: 'admin', entrance: 'admin', yard: 'installer' });
  await signIn(page);
  await page.goto('/');
  await fill(page, {
    'Site ID': 'shop-1',
    'Camera networks (optional)': `${network.address} / 32`,
    'Address of the recorder (optional)': `https://${network.address}:8081/`,
  });
  await press(page, 'Create the command');
  await expect(page.getByText('Waiting for shop-1')).toBeVisible();
  await expect(page.getByText(`may connect to its cameras in ${network.address}/32`)).toBeVisible();
  await review(page, 'join');
  joinAndRun('shop-1', await page.locator('.command code').innerText(), { HOLDFAST__SITE__TIME_ZONE: SITE_ZONE });
  await page.getByRole('link', { name: 'Add cameras' }).click();

  await fill(page, { 'User name': 'admin', Password: 'admin-secret' });
  await expect(page.getByText('Changes apply at once')).toBeVisible();
  await press(page, 'Search');
  await expect(page.getByText('3 new cameras found')).toBeVisible();
  await expect(page.getByAltText('Picture of')).toHaveCount(2);
  await review(page, 'cameras');
  const locked = page.getByRole('listitem').filter({ hasText: 'This one has another password' });
  await fill(locked, { 'User name': 'installer', Password: 'installer-secret' });
  await press(locked, 'Try again');
  await press(page, 'Record 3 cameras');
  await expect(page.locator('.cameras img')).toHaveCount(3);
  await review(page);
  await page.getByRole('link', { name: 'Sites' }).click();
  await expect(page.getByText('3 of 3 cameras recorded right now')).toBeVisible();
});

test('the access code for a site that was added with its address works there', async ({ page }) => {
  await signIn(page);
  await page.goto('/sites/shop-1');
  await page.getByText('Access code').click();
  const url = `https://${network.address}:8081`;
  await expect(page.getByText(url)).toBeVisible();
  await press(page, 'Create my code');
  const code = await page.locator('.command code').innerText();
  await expect(() =>
    expect(readFileSync(join(rig.dir, 'shop-1/archive/access-codes.json'), 'utf8')).toContain('admin'),
  ).toPass();
  await page.goto(url);
  await fill(page, { 'User name': 'admin', 'Access code': code });
  await press(page, 'Sign in');
  await expect(page.getByText('Directly at the site’s recorder')).toBeVisible();
});

test.describe('for somebody in another time zone', () => {
  test.use({ timezoneId: 'Asia/Kathmandu' });
  const AT_SITE = /^\s*\d\d:\d\d:\d\d\s*$/;
  const siteClock = new Intl.DateTimeFormat('en-GB', { timeZone: SITE_ZONE, timeStyle: 'short' });

  test('Live shows one zone, and names it', async ({ page }) => {
    await signIn(page);
    await page.goto('/live?tiles=1');
    await expect(page.locator('.clock, .wall time')).toHaveText([AT_SITE, AT_SITE]);
    await expect(page.locator('.zone')).toContainText(/UTC\+0[12]:00/);
    expect((await page.locator('body').innerText()).match(/UTC/g)).toHaveLength(1);
  });

  test('a typed time of day is the last time that it was that late at the site', async ({ page }) => {
    await signIn(page);
    await page.goto('/timeline?site=shop-1');
    await expect(page.locator('.now')).toHaveText(AT_SITE);
    const [time, axis] = [page.getByLabel('Time', { exact: true }), page.getByRole('slider')];
    await time.fill('03/04/2026 14:05');
    await time.press('Enter');
    expect(await time.evaluate((field: HTMLInputElement) => field.validationMessage)).toContain('Write a time');
    const soon = siteClock.format(Date.now() + 10 * 60_000);
    await time.fill(soon.replace(':', '.'));
    await time.press('Enter');
    await expect(page.locator('.now')).toContainText(`${soon}:00`);
    const hoursAgo = (Date.now() - Number(await axis.getAttribute('aria-valuenow')) / 1000) / 3_600_000;
    expect(Math.abs(hoursAgo - 24)).toBeLessThan(1.5);
  });

  test('an export with typed times is found in the audit log, which lists stills only on request', async ({ page }) => {
    await signIn(page);
    await page.goto('/exports/new?site=shop-1&cameras=till');
    const [from, to] = [/^From/, /^To/].map((name) => page.getByRole('group', { name }));
    const type = async (field: typeof from, text: string) => {
      await fill(field, { Time: text });
      await page.keyboard.press('Enter');
    };
    await type(from, '2026-03-29 02:30');
    await expect(from).toContainText('the clocks went forward');
    await expect(page.getByRole('button', { name: 'Export 1 camera' })).toBeHidden();
    await type(from, '10 min ago');
    await type(to, '+9m30s');
    await expect(page.locator('.exported')).toContainText('9 min 30 s');
    await review(page);
    await press(page, 'Export 1 camera');
    await expect(page).toHaveURL(/exports\/(?!new)/);

    await page.goto('/audit');
    const rows = (name: string) => page.getByRole('row', { name });
    await expect(rows('Create export').first()).toBeVisible();
    await expect(rows('Get still')).toHaveCount(0);
    await page.getByRole('link', { name: 'List them too' }).click();
    await expect(rows('Get still').first()).toBeVisible();
    await page.getByLabel('Action').selectOption('Exports');
    await expect(page.locator('tbody tr')).toHaveText([/Create export.*Done/s]);
  });
});

test('a wrong camera password changes nothing, and a removal can be undone', async ({ page }) => {
  await signIn(page);
  await page.goto('/sites/shop-1/cameras');
  const dialog = page.getByRole('dialog');
  await press(page, 'Edit till');
  await fill(dialog, { Name: 'Till 1', Password: 'wrong-secret' });
  await press(dialog, 'Test and save');
  await expect(dialog.getByRole('alert')).toContainText(/password|login/);
  await review(page);
  await fill(dialog, { Password: 'admin-secret' });
  await press(dialog, 'Test and save');
  await expect(page.locator('.cameras')).toContainText('Till 1');

  await press(page, 'Remove yard');
  await press(dialog, 'Remove');
  await expect(page.locator('.cameras tbody tr')).toHaveCount(2);
  await page.getByRole('button', { name: 'Restore' }).first().click();
  await press(dialog, 'Restore');
  await expect(page.locator('.cameras tbody tr')).toHaveCount(3);
});

test('a camera is added by its address', async ({ page }) => {
  await signIn(page);
  await page.goto('/sites/shop-1/cameras');
  const dialog = page.getByRole('dialog');
  await press(page, 'Remove entrance');
  await press(dialog, 'Remove');
  await press(page, 'Add by address');
  await fill(dialog, {
    'Camera ID': 'door',
    'Stream address': `rtsp://${network.address}:8554/entrance`,
    'User name': 'admin',
    Password: 'admin-secret',
  });
  await press(dialog, 'Test and save');
  await expect(page.locator('.cameras')).toContainText('door');
});

test('a camera’s sound is switched on, and is then in its footage', async ({ page }) => {
  async function streams(fromMs: number) {
    const range = `from=${fromMs * 1000}&to=${Date.now() * 1000}`;
    const answer = await page.request.get(`/api/v1/sites/shop-1/cameras/till/export.mp4?${range}`);
    await expect(answer).toBeOK();
    const file = join(rig.dir, 'till.mp4');
    writeFileSync(file, await answer.body());
    return execFileSync('ffprobe', ['-v', 'error', '-show_entries', 'stream=codec_type', file], { encoding: 'utf8' });
  }
  await signIn(page);
  await page.goto('/sites/shop-1/cameras');
  await page.getByRole('link', { name: 'Settings of till' }).click();
  await expect(page.getByText('Sound is not recorded.')).toBeVisible();
  await expect(async () => expect(await streams(Date.now() - 10_000)).not.toContain('audio')).toPass();
  await press(page, 'Record sound');
  await press(page.getByRole('dialog'), 'Save');
  await expect(page.getByText('Sound is recorded')).toBeVisible();
  const sinceMs = Date.now();
  await press(page, 'Add a mask');
  await review(page, 'camera-settings');
  await expect(async () => expect(await streams(sinceMs)).toContain('audio')).toPass({ intervals: [300] });
});

test('without a camera network the standby is not ready, and the proposed one mends that', async ({ page }) => {
  const ready = async () => (await rig.api('GET', '/sites')).sites[0].standby?.ready_cameras ?? 0;
  await expect.poll(ready).toBe(3);
  await signIn(page);
  await page.goto('/sites/shop-1');
  await openAction(page, 'Camera network');
  await expect(page.getByLabel('Address ranges')).toHaveValue(`${network.address}/32`);
  await fill(page, { 'Address ranges': '10.7.1.5/24' });
  await expect(page.locator('.preview')).toContainText('10.7.1.0/24');
  await expect(page.getByRole('button', { name: 'Save' })).toBeDisabled();
  await fill(page, { 'Address ranges': '' });
  await expect(page.locator('.preview')).toContainText(`may not connect directly to ${network.address}`);
  await press(page, 'Save');
  await expect.poll(ready).toBe(0);

  await openAction(page, 'Camera network');
  await expect(page.getByText(`Cameras outside the allowed ranges: ${network.address}.`)).toBeVisible();
  await review(page, 'site-network');
  await press(page, /^Add \d/);
  await press(page, 'Save');
  await expect.poll(ready).toBe(3);
});

test('an administrator manages accounts and tokens, and the audit log shows it', async ({ page, request }) => {
  await page.goto('/accounts');
  await fill(page, { 'User name': 'admin', Password: 'not the password' });
  await review(page, 'sign-in');
  await press(page, 'Sign in');
  await expect(page.getByRole('alert')).toContainText('wrong');
  await fill(page, { Password: PASSWORD });
  await page.keyboard.press('Enter');

  const dialog = page.getByRole('dialog');
  await press(page, 'Add an account');
  await dialog.getByLabel('Applies to').selectOption('Some sites');
  await fill(dialog, { 'User name': 'night-shift', Password: PASSWORD, 'Site IDs': 'shop-1' });
  await review(page, 'account-dialog');
  await press(dialog, 'Create account');
  await press(page, 'Edit night-shift');
  await dialog.getByLabel('Role').selectOption('Operator');
  await dialog.getByLabel('May export footage').check();
  await press(dialog, 'Save');
  await expect(page.getByText('Operator of shop-1, may export')).toBeVisible();

  await press(page, 'Add a token');
  await fill(dialog, { Name: 'monitoring', 'Valid for (days)': '6m' });
  await expect(dialog).toContainText('minutes or months');
  await fill(dialog, { 'Valid for (days)': '1 year' });
  await expect(dialog).toContainText('365 days, until');
  await press(dialog, 'Create token');
  const headers = { Authorization: `Bearer ${await dialog.locator('code').innerText()}` };
  const status = async () => (await request.get('/api/v1/sites', { headers })).status();
  expect(await status()).toBe(200);
  await page.keyboard.press('Escape');
  await expect(page.getByRole('button', { name: 'Add a token' })).toBeFocused();
  await expect(page.getByText('Viewer of all sites')).toBeVisible();
  await review(page, 'accounts');
  await press(page, 'Remove monitoring');
  await press(dialog, 'Remove');
  await expect.poll(status).toBe(401);

  await press(page, 'Account and administration');
  await page.getByRole('menuitem', { name: 'Audit log' }).press('Enter');
  await expect(page.getByRole('row', { name: /admin.*Create token/ })).toBeVisible();
  await review(page, 'audit');
  await page.getByLabel('Result').selectOption('Refused');
  await expect(page.getByRole('row', { name: /Create token/ })).toBeHidden();
  await expect(page.getByRole('row', { name: /admin.*Sign in.*Refused/ })).toBeVisible();
});

test('people change their own password, and a removed account is signed out', async ({ page }) => {
  await signIn(page, 'night-shift');
  await page.goto('/problems');
  await page.getByRole('button', { name: 'Account and administration' }).press('Enter');
  await expect(page.getByRole('menuitem', { name: 'Change your password' })).toBeFocused();
  await review(page, 'account-menu');
  await page.keyboard.press('Enter');
  await expect(page.getByLabel('Current password')).toBeFocused();
  await fill(page, { 'Current password': PASSWORD, 'New password': 'a better sentence' });
  const signedIn = page.waitForResponse('**/api/v1/sign-in');
  await press(page, 'Save');
  expect((await signedIn).status()).toBe(200);
  await rig.api('DELETE', '/users/night-shift');
  await expect(page.getByText('Your session has ended')).toBeVisible();
});

test('a hub that stops answering is reported, and what was shown stays', async ({ page }) => {
  await signIn(page);
  await page.goto('/');
  await expect(page.locator('.fleet .name')).toHaveText('shop-1');
  await rig.do('kill-hub');
  await expect(page.getByRole('alert')).toContainText('The hub has not answered since');
  await expect(page.locator('.stale .fleet .name')).toHaveText('shop-1');
  await review(page);
  await rig.do('start-hub');
  await expect(page.locator('.stale')).toHaveCount(0);
});

test('many sites are grouped by label and filtered by state', async ({ page }) => {
  for (const number of [2, 3, 4, 5, 6, 7]) {
    const site = `shop-${number}`;
    const { command } = await rig.api('POST', '/join-tokens', { site });
    joinAndRun(site, command, { HOLDFAST__HTTP__LISTEN: `127.0.0.1:${8080 + number}` });
  }
  await rig.api('PUT', '/sites/shop-1/labels', { region: 'North' });
  await signIn(page);
  await page.goto('/?state=dark');
  await expect(page.getByText('Nothing matches.')).toBeVisible();
  await press(page, 'All 7');
  const first = page.locator('.normal').getByRole('link', { name: 'shop-1' });
  await expect(first).toBeVisible();
  await expect(page.getByText('6 sites have no cameras yet.')).toBeVisible();
  await review(page, 'sites-many');
  await press(page, 'North');
  await expect(first).toBeHidden();
});

test('a site that listens only on its own machine says so before it hands out an access code', async ({ page }) => {
  await signIn(page);
  await expect(async () => {
    await page.goto('/sites/shop-2');
    await page.getByText('Access code').click();
    await expect(page.getByText('ssh -L 8082:127.0.0.1:8082')).toBeVisible({ timeout: 5000 });
  }).toPass();
  await expect(page.getByText('Not usable from other machines')).toBeVisible();
  await review(page);
  await press(page, 'Create my code anyway');
  await expect(page.locator('.command code')).toBeVisible();
});

test('a new machine takes a site’s place with the line from its page, and records its cameras', async ({ page }) => {
  const known = async () => (await rig.api('GET', '/sites/shop-1/why')).known;
  await signIn(page);
  await page.goto('/sites/shop-1');
  await openAction(page, 'Replace the recorder');
  await page.getByLabel('was stolen').check();
  await expect(page.locator('.preview')).toContainText('Change the passwords');
  await page.getByLabel('was stolen').uncheck();
  await page.getByLabel('Copy the site’s footage').check();
  await expect(page.locator('.preview')).toContainText(/revoked when the new one joins.*door, till, yard.*7 days/s);
  await review(page, 'site-replace');
  await press(page, 'Create the command');
  await expect(page.getByText('Waiting for the new machine.')).toBeVisible();
  await review(page);
  expect(await known()).toMatchObject({ revoked_until: null });

  const port = 8090;
  joinAndRun('new-machine', await page.locator('.command code').innerText(), {
    HOLDFAST__HTTP__LISTEN: `${network.address}:${port}`,
  });
  await expect(page.getByText('The new machine has joined')).toBeVisible();
  expect(await known()).toMatchObject({ revoked_until: expect.any(Number), restore: expect.any(Object) });
  await expect(async () => {
    const token = readFileSync(join(rig.dir, 'new-machine/archive/http-token'), 'utf8').trim();
    const headers = { Authorization: `Bearer ${token}` };
    const answer = await page.request.get(`https://${network.address}:${port}/api/v1/cameras`, { headers });
    const states = Object.fromEntries(
      ((await answer.json()) as Schemas['CameraList']).cameras.map(({ camera, state }) => [camera, state]),
    );
    expect(states).toMatchObject({ door: 'recording', till: 'recording', yard: 'recording' });
  }).toPass({ timeout: 60_000, intervals: [300] });
});
