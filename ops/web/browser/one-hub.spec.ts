// Three nodes behind one address, started by `tests/tests/e2e/browser_hub.rs`. Clients come to the first of `rig.nodes`,
// which keeps nothing; the last one keeps the site.

import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { Page } from '@playwright/test';
import type { Schemas } from '../src/lib/api';
import { download, expect, fill, headline, openAction, PASSWORD, press, review, rig, signIn, test } from './harness';
import { expectMoving } from './video';

const motionEvents = async (query: string) =>
  ((await rig.api('GET', `/events?kind=motion&${query}`)) as { events: Schemas['TypedEvent'][] }).events;

const [ADDRESSES, BALANCER] = ['https://hub.test:8443', 'https://balancer.test:8443'];
const [IDLE, OTHER, KEEPER] = [0, 1, 2];
const SECOND = 1_000_000;
const WITHIN_MS = 10_000;

test.use({ baseURL: BALANCER, viewport: { width: 1100, height: 760 } });

const picture = (page: Page) => page.getByRole('figure');
const open = (page: Page, name: string) => page.getByRole('navigation').getByRole('link', { name }).click();
const row = (page: Page, node: number) =>
  page.getByRole('table', { name: 'Nodes' }).getByRole('row', { name: rig.nodes[node] });
const answering = (page: Page) =>
  page.evaluate(async () => ((await (await fetch('/api/v1/status')).json()) as { name: string }).name);

/** The nodes have just restarted. Returns once the site is protected and has sent some footage since. */
async function settle(): Promise<number> {
  const site = async () => ((await rig.api('GET', '/sites')) as Schemas['SiteList']).sites[0];
  await expect(async () => {
    expect(await site()).toMatchObject({ state: 'recording', standby: { ready_cameras: 1 } });
  }).toPass({ intervals: [300] });
  return Date.now() * 1000;
}

/** Causes the failure, and expects a live picture of after it. */
async function expectLiveThrough(page: Page, action: 'kill-hub' | 'pause-hub') {
  await expectMoving(picture(page));
  const reconnected = page.waitForEvent('websocket', async (socket) => {
    const video = socket.waitForEvent('framereceived', ({ payload }) => typeof payload !== 'string');
    return video.then(Boolean, () => false);
  });
  const startMs = Date.now();
  await rig.do(action, IDLE);
  await reconnected;
  expect(Date.now() - startMs).toBeLessThan(WITHIN_MS);
  await expectMoving(picture(page));
  await expect(page.locator('.banner')).toBeHidden();
}

function expectCommandWorks(at: string, token: string) {
  const startMs = Date.now();
  expect(rig.holdfast('camera', 'list', 'shop-1', '--at', at, '--ca', rig.authority, '--token', token)).toContain(
    'till-1',
  );
  expect(Date.now() - startMs).toBeLessThan(WITHIN_MS);
}

/** The page and the command name the same RTSP address, and it plays. */
async function expectRtspAddressPlays(page: Page, token: string) {
  const url = 'rtsps://hub.test:8322/shop-1/till-1/main';
  await page.goto(`${ADDRESSES}/sites/shop-1`);
  await page
    .getByRole('link', { name: /^RTSP address of/ })
    .first()
    .click();
  await expect(page.locator('.command code')).toHaveText([url]);
  await review(page, 'camera');
  const connection = ['--at', ADDRESSES, '--ca', rig.authority, '--token', token];
  expect(rig.holdfast('camera', 'url', 'shop-1', 'till-1', ...connection)).toBe(`${url}\n`);
  const probe = ['-v', 'error', '-show_entries', 'stream=codec_name', url.replace('//', `//token:${token}@`)];
  await expect(() =>
    expect(execFileSync('ffprobe', probe, { encoding: 'utf8', timeout: 30_000 })).toContain('h264'),
  ).toPass({ timeout: 60_000 });
}

async function playFrom(page: Page, atUs: number) {
  await page.goto(new URL(`/timeline?site=shop-1&at=${atUs}&span=${60 * SECOND}`, page.url()).href);
  await expect(page.locator('#what')).toHaveText('Recorded at the site');
  await page.keyboard.press('ArrowRight');
  await page.keyboard.press('Space');
  await expectMoving(picture(page));
}

let settledUs = 0;
let token = '';

test('at a node that keeps nothing: watch, drill, scrub and export; then it dies', async ({ page }) => {
  settledUs = await settle();
  const grants = [{ role: 'administrator', scope: 'all', export: true }];
  await rig.api('POST', '/users', { user: 'admin', password: PASSWORD, grants });
  ({ token } = (await rig.api('POST', '/tokens', { name: 'script', days: 1, grants })) as { token: string });
  const wall = { name: 'decoder', days: 1, grants: [{ role: 'viewer', scope: 'all' }] };
  const viewer = (await rig.api('POST', '/tokens', wall)) as Schemas['CreatedToken'];
  await page.goto(ADDRESSES);
  await fill(page, { 'User name': 'admin', Password: PASSWORD });
  await press(page, 'Sign in');
  await expect(headline(page)).toHaveText('Your site is recording.');
  expect(await answering(page)).toBe(rig.nodes[IDLE]);

  await open(page, 'Drills');
  await press(page, 'Run a drill');
  await page.getByLabel('Length').selectOption('10 s');
  await press(page, 'Start the drill');
  await expect(headline(page)).toHaveText('The drill is running.');
  const drill = page.url();
  await open(page, 'Live');
  await expectMoving(picture(page));
  await page.goto(drill);
  await expect(headline(page)).toHaveText(/^Had the recorder died/);

  await playFrom(page, settledUs + SECOND);
  await page.goto(`${ADDRESSES}/exports/new?cameras=till-1&from=${settledUs + SECOND}&to=${settledUs + 5 * SECOND}`);
  await press(page, 'Export 1 camera');
  await expect(headline(page)).toHaveText(/^Ready/);
  const video = await download(page, /Download .*mp4/);
  expect(rig.holdfast('verify', video, '--json', '--ca', rig.authority)).toContain('"verified":true');

  await open(page, 'Live');
  await expectLiveThrough(page, 'kill-hub');
  expectCommandWorks(ADDRESSES, token);
  await open(page, 'Hub');
  await expect(headline(page)).toHaveText(`${rig.nodes[IDLE]} is down.`);
  await playFrom(page, settledUs + SECOND);
  await expectRtspAddressPlays(page, viewer.token);
  await rig.do('start-hub', IDLE);
});

test('behind a load balancer, the tab and the command outlive a node that hangs', async ({ page }) => {
  await signIn(page);
  await page.goto('/hub');
  await expect(headline(page)).toHaveText('All 3 nodes are up.');
  await expect.poll(() => answering(page)).toBe(rig.nodes[IDLE]);
  await open(page, 'Live');
  await expectLiveThrough(page, 'pause-hub');
  for (const at of [BALANCER, ADDRESSES]) expectCommandWorks(at, token);
  await open(page, 'Problems');
  await page.getByRole('link', { name: 'Open the hub’s page' }).first().click();
  await expect(row(page, IDLE)).toContainText('Down');
  await expect(page.getByText('no site can be taken over')).toBeVisible();
  await page.setViewportSize({ width: 1440, height: 900 });
  await review(page, 'hub');
  await rig.do('resume-hub', IDLE);
  await expect(headline(page)).toHaveText('All 3 nodes are up.');
});

test('footage on a node that is down is no gap, and its export is marked', async ({ page }) => {
  await signIn(page);
  await rig.do('pause-hub', KEEPER);
  await expect(async () => {
    await page.goto(`/timeline?site=shop-1&at=${settledUs + SECOND}&span=${60 * SECOND}`);
    await expect(page.locator('#what')).toContainText(`${rig.nodes[KEEPER]}, which is down`, { timeout: 5000 });
  }).toPass({ timeout: 60_000 });
  await expect(page.locator('.bar .gap')).toHaveCount(0);
  await expect(page.getByText('Events may be missing')).toContainText(rig.nodes[KEEPER]);
  await review(page);
  await open(page, 'Search');
  await expect(headline(page)).toHaveText('No event found, but not everything could be searched.');
  await expect(page.getByRole('region', { name: 'Events' })).toContainText(rig.nodes[KEEPER]);
  await review(page);
  await page.goto(`/exports/new?cameras=till-1&from=${settledUs + SECOND}&to=${settledUs + 5 * SECOND}`);
  await expect(page.locator('.exported').getByRole('alert')).toContainText('which is down');
  await expect(page.getByRole('button', { name: 'Export 1 camera' })).toBeDisabled();
  await expect(page.getByLabel('marked as incomplete')).toBeVisible();
  await review(page);
  await rig.do('resume-hub', KEEPER);
  await expect(page.getByText('All of it was recorded')).toBeVisible();
});

test('on the hub’s page: back up, invite, prefer a host, move a site and drain a node', async ({ page }) => {
  await signIn(page);
  await page.goto('/hub');
  await expect(headline(page)).toHaveText('All 3 nodes are up.');
  await expect(page.getByRole('cell', { name: 'Leader' })).toHaveCount(1);
  expect(readFileSync(await download(page, /Download a backup/), 'utf8')).toContain('shop-1');

  const dialog = page.getByRole('dialog');
  await press(page, 'Invite a node');
  await fill(dialog, { Name: 'hub-4', Address: 'hub-4.test' });
  await press(dialog, 'Create the command');
  await expect(dialog).toContainText('dc-hub join');
  await press(dialog, 'Close');

  const site = page.getByRole('table', { name: 'Sites' }).getByRole('row', { name: 'shop-1' }).getByRole('cell');
  await press(page, 'Prefer a host for shop-1');
  await dialog.getByLabel('Preferred standby host').selectOption(rig.nodes[IDLE]);
  await press(dialog, 'Save');
  await expect(dialog).toBeHidden();
  await expect
    .poll(() => rig.api('GET', '/sites/shop-1/why'))
    .toMatchObject({
      known: { spec: { prefer: [rig.nodes[IDLE]] } },
    });

  const moveTo = async (node: string) => {
    await press(page, 'Move shop-1');
    await dialog.getByLabel('Upload to').selectOption(node);
    await press(dialog, 'Move');
    await expect(site.nth(1)).toHaveText(node);
  };
  // If the test before has paused the keeper for long, the hub has rightly moved the site away.
  if ((await site.nth(1).innerText()).trim() !== rig.nodes[KEEPER]) await moveTo(rig.nodes[KEEPER]);
  await moveTo(rig.nodes[OTHER]);

  await press(page, `Drain ${rig.nodes[KEEPER]}`);
  await expect(dialog).toContainText('Nothing has changed yet');
  await review(page);
  await press(dialog, 'Drain');
  await expect(row(page, KEEPER)).toContainText('Drained');
  await press(page, `Stop draining ${rig.nodes[KEEPER]}`);
  await press(dialog, 'Stop draining');
  await expect(row(page, KEEPER)).not.toContainText('Drained');

  await signIn(page, 'wall', [{ role: 'viewer', scope: 'all' }]);
  await page.reload();
  await expect(row(page, KEEPER)).toBeVisible();
  await expect(page.locator('main :is(button, a[download])')).toHaveCount(0);
});

test.describe('while a node is dead', () => {
  test.use({ hasTouch: true, viewport: { width: 1440, height: 900 } });
  test.beforeAll(() => rig.do('kill-hub', IDLE));

  test('alert channels are listed without their secrets, and one is tried', async ({ page }) => {
    const taken: string[] = [];
    const receiver = createServer((request, response) => {
      taken.push(request.url ?? '');
      response.writeHead(request.url?.startsWith('/guards') ? 200 : 404).end();
    });
    const { hostname, port, host } = new URL(rig.receiver);
    await once(receiver.listen(Number(port), hostname).unref(), 'listening');
    await expect(() => signIn(page)).toPass();
    await page.goto('/hub');
    await page.getByRole('link', { name: 'Alert channels' }).click();
    await expect(page.getByRole('row', { name: 'Rule guards' })).toContainText(`webhook at ${host}`);
    await expect(page.getByRole('main')).toContainText(`The channels of ${rig.nodes[IDLE]} are not known`);
    expect(JSON.stringify(await rig.api('GET', '/alerts/channels'))).not.toContain('secret-path');
    await review(page, 'alerts');

    const dialog = page.getByRole('dialog');
    await press(page, 'Send a test: guards');
    await press(dialog, 'Send a test');
    await expect(dialog).toContainText('The test was delivered by 2 of 3 nodes.');
    await expect(dialog).toContainText(`Not sent by ${rig.nodes[IDLE]}`);
    expect(taken).toEqual(['/guards/secret-path', '/guards/secret-path']);
    await press(dialog, 'Close');
    await press(page, 'Send a test: office');
    await press(dialog, 'Send a test');
    await expect(dialog).toContainText(/delivered by 0 of 3 nodes.*404/s);
    await expect(dialog).not.toContainText('secret-path');
    await press(dialog, 'Close');
    await expect(headline(page)).toHaveText('1 of 2 channels needs attention.');
    await expect(rig.api('POST', '/alerts/test?channel=ping')).rejects.toThrow('has the channel `ping`');
  });

  test('masks are drawn by mouse, finger and keys, and the site finds motion only outside them', async ({ page }) => {
    await signIn(page);
    await page.goto('/sites/shop-1');
    await page.getByRole('link', { name: /^Settings of/ }).click();
    await expect(page.getByText('defined in the site’s own file')).toBeVisible();
    await expect(page.getByRole('region', { name: 'Sound' }).getByRole('button')).toHaveCount(0);
    const [motion, dialog] = [page.getByRole('region', { name: 'Motion' }), page.getByRole('dialog')];
    await motion.getByLabel('Detect motion').selectOption('On');
    await motion.getByLabel('Sensitivity').selectOption('high');
    await expect(motion.locator('img')).toBeVisible();

    const box = (await motion.locator('.whole-picture').boundingBox())!;
    const at = (x: number, y: number) => ({ x: box.x + x * box.width, y: box.y + y * box.height });
    await page.mouse.move(at(0.5, 0.5).x, at(0.5, 0.5).y);
    await page.mouse.down();
    await page.mouse.move(box.x - 9, box.y - 9);
    await page.mouse.up();
    const device = await page.context().newCDPSession(page);
    async function swipe(from: { x: number; y: number }, to: typeof from) {
      await device.send('Input.dispatchTouchEvent', { type: 'touchStart', touchPoints: [from] });
      await device.send('Input.dispatchTouchEvent', { type: 'touchMove', touchPoints: [to] });
      await device.send('Input.dispatchTouchEvent', { type: 'touchEnd', touchPoints: [] });
    }
    // The second mask is drawn, moved under the first, and pulled to the edge by its corner.
    await swipe(at(0.6, 0.6), at(0.9, 0.9));
    await swipe(at(0.7, 0.7), at(0.05, 0.6));
    await swipe(at(0.29, 0.79), at(0.49, 0.99));
    await press(motion, 'Add a mask');
    await expect(motion.getByRole('button', { name: /^Mask 3/ })).toBeFocused();
    await page.keyboard.press('Delete');
    await expect(motion.getByRole('button', { name: 'Add a mask' })).toBeFocused();
    for (const key of ['Enter', 'ArrowUp', 'Shift+ArrowRight']) await page.keyboard.press(key);
    await review(page);

    type Settings = { own: { site: { cameras: Record<string, unknown> } } };
    const own = async () => ((await rig.api('GET', '/sites/shop-1/settings')) as Settings).own.site.cameras;
    await press(motion, 'Show what changes');
    await expect(dialog).toContainText(/Masks: not set → 3 masks.*Sensitivity/s);
    expect(await own()).toEqual({});
    await press(dialog, 'Save');
    await expect(motion).toContainText('Saved.');
    expect((await own())['till-1']).toMatchObject({
      motion_sensitivity: 'high',
      motion_masks: [
        [0, 0, 0.5, 0.5],
        [0, 0.5, 0.5, 0.5],
        [0.4, 0.38, 0.22, 0.2],
      ],
    });
    // The camera's whole picture moves.
    const events = (area: string) => motionEvents(`from=${settledUs}&area=${area}`);
    await expect.poll(() => events('0.5,0,0.5,1')).not.toEqual([]);
    expect(await events('0,0,0.5,1')).toEqual([]);
  });

  test('retention of one camera shows what it deletes, and the site lets it wait', async ({ page }) => {
    await signIn(page);
    await page.goto('/sites/shop-1/cameras/till-1/settings');
    const [atSite, atHub] = ['site', 'hub'].map((where) => page.getByRole('region', { name: `Kept at the ${where}` }));
    const dialog = page.getByRole('dialog');
    const rules = async () => ((await rig.api('GET', '/retention')) as Schemas['RetentionList']).rules.slice(1);
    await fill(atHub, { Days: '0,0001' });
    await press(atHub, 'Show what changes');
    await expect(dialog.locator('.refusal').first()).toContainText(/deleted at the hub:.*till-1/s);
    await expect(dialog.getByRole('button', { name: 'Save and delete' })).toBeDisabled();
    await review(page);
    await press(dialog, 'Cancel');
    expect(await rules()).toEqual([]);

    await fill(atHub, { Days: '45' });
    await press(atHub, 'Show what changes');
    await expect(dialog.locator('.refusal')).toContainText(rig.nodes[IDLE]);
    await dialog.getByRole('checkbox').check();
    await press(dialog, 'Save and delete');
    await expect(atHub).toContainText('45 days');
    expect(await rules()).toContainEqual(expect.objectContaining({ site: 'shop-1', camera: 'till-1', days: 45 }));

    await fill(atSite, { Days: '30' });
    await press(atSite, 'Show what changes');
    await dialog.getByRole('checkbox').check();
    await press(dialog, 'Save and delete');
    // The site itself reports this.
    await expect(atSite).toContainText(/Not yet in force.*to 30.*Applies from/s);
    await expect(page.getByRole('button', { name: /^Mask/ })).toHaveCount(3);
  });

  test('motion stands on top of the recording, and the key explains it', async ({ page }) => {
    await signIn(page);
    const events = await motionEvents(`from=${settledUs}&order=oldest`);
    // Motion that has an alarm in it is drawn as an alarm.
    const atUs = events[0].start_us - 8 * SECOND;
    await rig.api('POST', '/sites/shop-1/cameras/till-1/events', { kind: 'door', start: new Date(atUs / 1000) });
    await page.goto(`/timeline?site=shop-1&at=${atUs + 4 * SECOND}&span=${60 * SECOND}`);
    for (const layer of ['amounts', 'motion', 'alarms']) {
      await expect(page.locator(`.tracks [data-marks=${layer}]`)).toHaveCount(1);
    }
    const bar = (await page.locator('.tracks .bar').boundingBox())!;
    for (const mark of await page.locator('.tracks [data-marks]').all()) {
      const { y, height } = (await mark.boundingBox())!;
      expect(y + height).toBeCloseTo(bar.y, 0);
    }
    await expect(page.locator('.review > .key')).toContainText(/Missing.*Motion.*Other event/s);
    await review(page);
  });

  test('a recorder is revoked only after its preview, and loses its connection', async ({ page }) => {
    const site = async () => ((await rig.api('GET', '/status')) as Schemas['HubStatus']).sites['shop-1'];
    await signIn(page);
    await page.goto('/sites/shop-1');
    await openAction(page, 'Revoke the recorder');
    await page.getByLabel('for good').check();
    await expect(page.locator('.preview')).toContainText('permanently');
    await expect(page.getByRole('button', { name: 'Revoke now' })).toBeDisabled();
    await review(page);
    await page.getByLabel('for good').uncheck();
    await expect(page.locator('.preview')).toContainText('next machine');
    expect(await site()).toMatchObject({ connected: true });
    await press(page, 'Revoke now');
    await expect.poll(site).toMatchObject({ connected: false });
    await openAction(page, 'Replace the recorder');
    await expect(page.locator('.preview')).toContainText('Only the old site.toml defines till-1');
    await press(page, 'Create the command');
    await expect(page.locator('.command code')).toContainText('site-agent join');
    await press(page, 'Withdraw the command for shop-1');
    await press(page.getByRole('dialog'), 'Withdraw');
    await expect(page.getByText('The command was withdrawn.')).toBeVisible();
  });
});
