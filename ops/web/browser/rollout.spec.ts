// Three nodes without sites, started by `tests/tests/e2e/browser_rollout.rs`. The browser runs on a shop's machine.

import { execFileSync, spawn, type ChildProcess } from 'node:child_process';
import { mkdirSync, openSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Page } from '@playwright/test';
import type { Schemas } from '../src/lib/api';
import { expect, headline, press, review, rig, signIn, test } from './harness';

const TOWNS = ['Aachen', 'Bonn', 'Düsseldorf', 'Essen', 'Gießen', 'Hamburg', 'Lübeck', 'München', 'Nürnberg', 'Ulm'];
let recorder: ChildProcess;

/** As Excel saves “CSV UTF-8” in Germany. Only Köln Süd ever joins, so nothing connects to the others' addresses. */
function sheet({ mistakes = false } = {}) {
  const others = Array.from({ length: 199 }, (_, index) => `${TOWNS[index % 10]} ${Math.floor(index / 10) + 1}`);
  const rows = [
    'Shop;Camera;URL;User;Password;Hub keep days',
    `Köln Süd;Tür;${rig.camera};viewer;from-the-sheet;30`,
    `Köln Süd;Kasse;${mistakes ? 'no address' : rig.camera};viewer;from-the-sheet;30`,
    ...others.flatMap((shop, index) =>
      ['Tür', 'Kasse'].map((camera, host) => `${shop};${camera};rtsp://10.7.${index}.${host + 11}/1;;;30`),
    ),
    ...(mistakes ? ['Ulm 99;Tür;rtsp://10.8.0.11/1;;;a month'] : []),
  ];
  return { name: 'shops.csv', mimeType: 'text/csv', buffer: Buffer.from(`\ufeff${rows.join('\r\n')}`) };
}

const choose = (page: Page, file: ReturnType<typeof sheet>) => page.getByLabel('Choose a file').setInputFiles(file);
const plan = (page: Page) => page.getByRole('region', { name: 'Plan' });

function runJoinLine(line: string) {
  const [agent, dir] = [join(rig.programs, 'site-agent'), join(rig.dir, 'koeln-sued')];
  const config = ['--config', join(dir, 'site.toml')];
  mkdirSync(dir);
  execFileSync(agent, [...line.replace(/^sudo site-agent /, '').split(' '), ...config]);
  // On a shop's machine, the line has systemd do this.
  const log = openSync(join(dir, 'agent.log'), 'a');
  const env = { ...process.env, HOLDFAST__ARCHIVE__DIR: join(dir, 'archive'), HOLDFAST__ARCHIVE__FREE_LOW_MB: '12' };
  recorder = spawn('setpriv', ['--pdeathsig', 'KILL', agent, 'run', ...config], { stdio: ['ignore', log, log], env });
  recorder.unref();
}

/** Throws unless its exit status is 0 or 1. */
function status(node: number, ...more: string[]): string {
  const tokenFile = rig.tokenFile.replace('hub-2', `hub-${node + 1}`);
  const target = ['--at', `https://${rig.nodes[node]}:8443`, '--token-file', tokenFile, '--ca', rig.authority];
  try {
    return rig.holdfast('status', ...target, ...more);
  } catch (error) {
    if ((error as { status: number }).status !== 1) throw error;
    return (error as { stdout: string }).stdout;
  }
}

test('with a node dead, a spreadsheet is corrected, planned, applied, rolled back and applied again', async ({
  page,
}) => {
  await expect(() => signIn(page)).toPass();
  await rig.do('kill-hub', 2);
  await expect(() => rig.api('POST', '/users', { user: 'later', grants: [] })).toPass();
  await page.goto('/');
  await page.getByRole('link', { name: 'import a spreadsheet' }).click();
  await choose(page, sheet({ mistakes: true }));
  await expect(page.getByRole('heading', { name: 'The file has 2 mistakes' })).toBeVisible();
  await expect(page.getByRole('alert').getByRole('listitem')).toContainText(['Row 3', 'Row 402']);
  await expect(plan(page)).toBeHidden();
  await review(page);

  await choose(page, sheet());
  await expect(plan(page)).toContainText('200 sites added, 400 cameras added.');
  await page.getByLabel('Find in the plan').fill('koln');
  await page.keyboard.press('Enter');
  const network = new URL(rig.camera).hostname.replace(/\d+$/, '');
  await expect(plan(page).locator('tbody tr')).toHaveText([new RegExp(`Köln Süd.*Tür.*${network}\\d+/`, 's')]);
  await page.getByLabel('Find in the plan').fill('');
  await review(page, 'import');
  expect(await rig.api('GET', '/fleet/status')).toMatchObject({ sites: [] });
  await press(page, 'Apply');
  await expect(page.getByText('Applied as revision 1.')).toBeVisible();

  await press(page, 'Roll back revision 1');
  await expect(page.getByRole('dialog')).toContainText('200 sites removed, 400 cameras removed.');
  await review(page);
  await press(page.getByRole('dialog'), 'Roll back');
  await expect(page.getByText('Applied as revision 2.')).toBeVisible();
  await review(page);
  expect(await rig.api('GET', '/fleet/status')).toMatchObject({ sites: [] });

  await choose(page, sheet());
  await expect(plan(page)).toContainText('200 sites added');
  await rig.api('POST', '/fleet', { fleet: { sites: [{ id: 'bonn-1' }] } });
  await press(page, 'Apply');
  await expect(page.getByRole('alert')).toContainText('Somebody has changed the fleet meanwhile');
  await expect(plan(page)).toContainText('199 sites added, 1 site changed');
  await press(page, 'Apply');
  await page.getByRole('link', { name: 'See each site’s next step' }).click();
  await expect(headline(page)).toHaveText('0 of 200 joined.');
  await review(page);
});

test('a sheet that is not UTF-8 is refused until its encoding is chosen', async ({ page }) => {
  const withShop = (name: string, encoding: BufferEncoding) => ({
    ...sheet(),
    buffer: Buffer.from(`Shop;Camera;URL\r\n${name};Door;rtsp://10.9.0.11/1\r\n`, encoding),
  });
  const encoding = page.getByLabel('Encoding');
  await signIn(page);
  await page.goto('/import');
  for (const [bytes, label, name] of [
    ['Eski\xfeehir', 'Turkish', 'Eskişehir'],
    ['M\x9fnster S\x9fd', 'Western Europe, saved on a Mac', 'Münster Süd'],
    ['Plze\xf2', 'Central Europe, such as Czech, Polish', 'Plzeň'],
  ] as const) {
    await choose(page, withShop(bytes, 'latin1'));
    await expect(page.getByRole('alert').getByRole('listitem')).toHaveText(
      /Row 2\s*this is not UTF-8 text: save the file as CSV UTF-8, or choose its encoding above\.?$/i,
    );
    await expect(plan(page)).toBeHidden();
    await review(page);
    await encoding.selectOption({ label });
    await expect(plan(page).locator('tbody tr')).toContainText([name]);
  }
  await review(page);

  await choose(page, withShop('Győr', 'utf8'));
  await expect(plan(page).locator('tbody tr')).toContainText(['Győr']);
  await expect(encoding).toBeHidden();
});

test('a shop is found by its name, and joins with the line from its page', async ({ page }) => {
  await signIn(page);
  await page.goto('/');
  const find = page.getByRole('combobox', { name: 'Find a site or camera' });
  for (const typed of ['Köln', 'koln', 'KOELN', 'Ko\u0308ln']) {
    await find.fill('nothing of the kind');
    await expect(page.getByRole('option')).toHaveText('Nothing matches.');
    await find.fill(typed);
    await expect(page.getByRole('option')).toHaveText([/Köln Süd/]);
  }
  await find.press('Enter');
  await expect(headline(page)).toHaveText('Köln Süd');
  await expect(page.getByRole('main')).toContainText(/Not joined.*Get its join command.*2 cameras.*Kasse.*Tür/s);
  await review(page, 'not-joined');
  await press(page, 'Create the command');
  await expect(page.getByRole('main')).toContainText('Run its join command');
  await review(page);
  runJoinLine(await page.locator('.command code').innerText());
  await expect(page.locator('.title')).toContainText('Recording');
  await expect(page.getByRole('link', { name: 'Tür', exact: true })).toBeVisible();

  await page.getByRole('link', { name: 'Sites' }).first().click();
  await expect(headline(page)).toHaveText('1 of 200 joined. 1 site is recording.');
  await expect(page.getByRole('row', { name: /Köln Süd/ })).toContainText('Ready');
  await expect(page.getByRole('row', { name: /^Aachen 1 / })).toContainText('Get its join command');
  await review(page, 'rollout');
  for (const node of [0, 1])
    expect(status(node)).toMatch(/1 of 200 joined.*Aachen 1 +get its join command.*189 more sites/s);
});

test('the other shops get their join lines in one file', async ({ page }) => {
  await signIn(page);
  await page.goto('/');
  await press(page, 'Download 199 join commands');
  await review(page);
  const [file] = await Promise.all([page.waitForEvent('download'), press(page.getByRole('dialog'), 'Download')]);
  const lines = readFileSync(await file.path(), 'utf8').split('\r\n');
  expect(lines.filter((line) => /,"site-agent join .*"$/.test(line))).toHaveLength(199);
  expect(lines[1]).toContain('"aachen-1","Aachen 1"');
  await expect(page.getByRole('row', { name: /^Aachen 1 / })).toContainText('Run its join command');
});

test('somebody with rights at two shops learns nothing of the others', async ({ page }) => {
  await signIn(page, 'ann', [{ role: 'viewer', scope: { sites: ['koeln-sued', 'ulm-1'] } }]);
  await page.goto('/');
  await expect(headline(page)).toHaveText('1 of 2 joined. 1 site is recording.');
  for (const path of ['/status', '/fleet/status']) {
    const answer = await (await page.request.get(`/api/v1${path}`)).text();
    expect([answer.includes('Ulm 1'), /aachen/i.test(answer)]).toEqual([true, false]);
  }
  await page.getByRole('link', { name: 'Ulm 1' }).click();
  await expect(page.getByText('An administrator of the whole hub can create its join command.')).toBeVisible();
  await page.goto('/sites/aachen-1');
  await expect(headline(page)).toContainText('There is no site');
});

test('a shop whose network is taken away says so, until it is allowed again', async ({ page }) => {
  await signIn(page);
  const { networks } = (await rig.api('GET', '/camera-networks/koeln-sued')) as Schemas['CameraNetworks'];
  await rig.api('PUT', '/camera-networks/koeln-sued', { networks: [] });
  await page.goto('/sites/koeln-sued');
  await expect(page.getByText('Allow its camera network.')).toBeVisible();
  await review(page);
  for (const node of [0, 1]) await expect.poll(() => status(node)).toMatch(/Köln Süd +let a standby reach/);
  await rig.api('PUT', '/camera-networks/koeln-sued', { networks });
  await expect(page.getByText('Allow its camera network.')).toBeHidden();
  await expect(page.locator('.facts')).toContainText('Ready');
});

test('the killed recorder is taken over', async ({ page }) => {
  await signIn(page);
  await page.goto('/');
  await expect(headline(page)).toHaveText('1 of 200 joined. 1 site is recording.');
  recorder.kill('SIGKILL');
  await expect(headline(page)).toHaveText(
    '1 of 200 joined. The recorder of Köln Süd is down, and the standby records.',
  );
  await expect(page.getByText('2 of 2 cameras recorded right now, 2 of them by a standby.')).toBeVisible();
  await expect(page.locator('.picture.standby img')).toHaveCount(2);
  await review(page);
  await page.getByRole('link', { name: /^Problems/ }).click();
  await expect(page.locator('.problem', { hasText: 'Köln Süd' }).getByText('Kasse, Tür').first()).toBeVisible();
  await review(page);
});

test('a plan names the sites without a standby, and needs a tick if it deletes footage', async ({ page }) => {
  await signIn(page);
  await page.goto('/import');
  const rows = [
    'Shop;Camera;URL;Hub keep days',
    `Köln Süd;Tür;${rig.camera};0,0001`,
    'Kiel;Tür;rtsp://door.invalid/1;',
  ];
  await choose(page, { ...sheet(), buffer: Buffer.from(rows.join('\n')) });
  await expect(plan(page)).toContainText(/deleted at the hub:.*Köln Süd, Tür/s);
  await expect(plan(page).locator('.unprotected')).toContainText('Kiel');
  await expect(page.getByRole('button', { name: 'Apply' })).toBeDisabled();
  await page.getByLabel('Yes, delete this footage for good').check();
  await expect(page.getByRole('button', { name: 'Apply' })).toBeEnabled();
  await review(page);
});
