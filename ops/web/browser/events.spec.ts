// Search, marks and alarms. The night that is searched is in `tests/tests/e2e/browser_events/night.rs`.

import type { Locator, Page } from '@playwright/test';
import type { Schemas } from '../src/lib/api';
import { expect, fill, headline, openAction, press, review, rig, signIn, test } from './harness';
import { expectMoving } from './video';

const SECOND = 1_000_000;
const MARKUP = '<img src=x onerror=alert(1)>';
const playhead = async (page: Page) => Number(await page.getByRole('slider').getAttribute('aria-valuenow'));
const large = (page: Page) => page.locator('figure.big');
const results = (page: Page) => page.locator('.results').getByRole('link');
const area = (page: Page) => page.getByRole('button', { name: 'Part of the picture' });

/** In the yard, at the door and at the till. */
async function movements(): Promise<Schemas['TypedEvent'][]> {
  const from = (Date.now() - 9 * 3600_000) * 1000;
  const { events } = (await rig.api('GET', `/events?from=${from}&kind=motion&order=oldest`)) as Schemas['EventPage'];
  expect(events.map(({ camera }) => camera)).toEqual(['yard', 'door', 'till']);
  return events;
}

/** From one corner to the other, in shares of the element. */
async function draw(page: Page, on: Locator, [left, top, right, bottom]: number[]) {
  const { x, y, width, height } = (await on.boundingBox())!;
  await page.mouse.move(x + left * width, y + top * height);
  await page.mouse.down();
  await page.mouse.move(x + right * width, y + bottom * height);
  await page.mouse.up();
}

test('in eight hours of nine cameras, the movement at the door plays after five clicks', async ({ page }) => {
  const [, door] = await movements();
  await signIn(page);
  await page.goto('/');
  await page.evaluate(() => {
    addEventListener('pointerdown', () => (document.body.dataset.clicks += 'x'));
    document.body.dataset.clicks = '';
  });

  await page.getByRole('navigation').getByRole('link', { name: 'Search' }).click();
  await expect(headline(page)).toHaveText('3 events found.');
  await expect(results(page).locator('img')).toHaveCount(3);
  await page.getByText('All cameras').click();
  await page.getByRole('checkbox', { name: 'door' }).check();
  await expect(headline(page)).toHaveText('1 event found.');
  await expect(page.locator('.area img')).toBeVisible();
  // Whoever it is comes from the left, and gets there after some seconds.
  await draw(page, area(page), [0.7, 0.3, 0.99, 0.95]);
  await expect(page).toHaveURL(/area=0\.6875/);
  await expect(results(page).locator('img')).toBeVisible();
  await review(page, 'search');
  await results(page).click();

  await expect(large(page)).toHaveAccessibleName('door');
  await expect(page.getByRole('button', { name: 'Pause' })).toBeVisible();
  await expect(page.getByRole('figure')).toHaveCount(9);
  expect(await playhead(page)).toBeGreaterThan(door.start_us + 2 * SECOND);
  await expectMoving(large(page));
  expect(await playhead(page)).toBeLessThan(door.end_us + 20 * SECOND);
  expect(await page.evaluate(() => document.body.dataset.clicks)).toHaveLength(5);

  // The way back has the same search. Nothing has moved along the top.
  await page.goBack();
  await expect(headline(page)).toHaveText('1 visit found.');
  await area(page).focus();
  for (const key of ['ArrowUp', 'ArrowUp', ...Array<string>(6).fill('Shift+ArrowUp')]) await page.keyboard.press(key);
  await expect(headline(page)).toHaveText('No event matches.');
  await expect(page.getByText('Nothing looks for events in: door.')).toBeVisible();
  await page.getByLabel('Kind').selectOption('Person');
  await expect(headline(page)).toHaveText('None of these cameras can detect “Person”.');
  await review(page);
});

test('the timeline has marks, steps from event to event, and skips quiet time', async ({ page }) => {
  const [yard, door, till] = await movements();
  await signIn(page);
  await page.goto(`/timeline?site=shop-1&at=${yard.start_us - 600 * SECOND}&span=${24 * 3600 * SECOND}`);
  await expect(page.locator('.tracks [data-marks="motion"]')).toHaveCount(3);
  await expect(page.locator('.tracks [data-marks="amounts"]')).toHaveCount(3);
  const expectAt = async (event: Schemas['TypedEvent']) => {
    await expect.poll(() => playhead(page)).toBe(event.start_us - 2 * SECOND);
    await expect(large(page)).toHaveAccessibleName(event.camera);
  };

  await page.keyboard.press('d');
  await expectAt(yard);
  await press(page, 'Next event');
  await expectAt(door);
  await page.keyboard.press('a');
  await expectAt(yard);
  await press(page, 'Previous event');
  await expect(page.getByText('no other event in the 31 days before')).toBeVisible();

  // At this scale the mark is far narrower than a pixel.
  const lane = page.locator('button.pick:has-text("door") + .lane');
  const { x, y, width, height } = (await lane.locator('[data-marks] path').last().boundingBox())!;
  await page.mouse.move(x + width / 2, y + height / 2);
  await expect(page.locator('.peek .happened')).toHaveText('Motion');
  await page.mouse.click(x + width / 2, y + height / 2);
  await expect(large(page)).toHaveAccessibleName('door');
  await expect.poll(() => playhead(page)).toBe(door.start_us - 2 * SECOND);
  await review(page);

  await page.keyboard.press('s');
  await expect(page.getByRole('button', { name: 'Skip quiet time', pressed: true })).toBeVisible();
  await page.getByLabel('Speed').selectOption('4×');
  await press(page, 'Play');
  await expect(large(page)).toHaveAccessibleName('till');
  await expect(page.getByText('no other event in the 31 days after')).toBeVisible();
  await expect(page.getByRole('button', { name: 'Play', exact: true })).toBeVisible();
  expect(await playhead(page)).toBeGreaterThan(till.end_us);
  expect(await playhead(page)).toBeLessThan(till.end_us + 60 * SECOND);
});

test('skipping quiet time keeps to the searched area', async ({ page }) => {
  const [yard, door] = await movements();
  await signIn(page);
  await page.goto(`/timeline?site=shop-1&camera=door&area=0.6875,0.22,0.3125,0.78&at=${yard.start_us - 60 * SECOND}`);
  await press(page, 'Skip quiet time');
  await press(page, 'Play');
  await expect.poll(() => playhead(page), { intervals: [50] }).toBeGreaterThan(yard.start_us - 10 * SECOND);
  expect(await playhead(page)).toBeGreaterThan(door.start_us + 2 * SECOND);
  await expect(page.getByText('no other event in the 31 days after')).toBeVisible();
  await expect(large(page)).toHaveAccessibleName('door');
});

test('an alarm from a device with its own token appears on Live, and its text stays text', async ({ page }) => {
  await signIn(page);
  await page.goto('/accounts');
  await press(page, 'Add a token');
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('What it is for').selectOption('Only post events');
  await fill(dialog, { Name: 'panel', 'Site IDs': 'shop-1' });
  await review(page);
  await press(dialog, 'Create token');
  const token = await dialog.locator('code').innerText();
  await press(dialog, 'Close');
  await expect(page.getByRole('row', { name: 'panel' })).toContainText('Posts events for shop-1, nothing else');

  await page.goto('/live?site=shop-1&camera=door');
  await expect(page.getByRole('figure')).toBeVisible();
  const posted = await fetch(`${rig.hub}/api/v1/sites/shop-1/cameras/door/events`, {
    method: 'POST',
    headers: { Authorization: `Bearer ${token}`, 'Content-Type': 'application/json', Connection: 'close' },
    body: JSON.stringify({ kind: 'input', label: 'Back door', text: MARKUP, start: '-3s' }),
  });
  expect(posted.status).toBe(201);
  const { event } = (await posted.json()) as { event: Schemas['TypedEvent'] };
  const alarm = page.getByRole('log', { name: 'Alarms' }).getByRole('button', { name: /^Input: Back door/ });
  await expect(alarm).toContainText(MARKUP);
  await expect(page.getByRole('figure')).toContainText('Input: Back door');
  await review(page);

  await alarm.click();
  const view = page.getByRole('region', { name: 'The chosen alarm' });
  await press(view, 'Acknowledge');
  await expect(alarm).toBeHidden();
  await view.getByRole('link', { name: 'Timeline' }).click();
  await expect(large(page)).toHaveAccessibleName('door');
  await press(page, 'Pause');
  expect(Math.abs((await playhead(page)) - event.start_us)).toBeLessThan(30 * SECOND);
  const mark = page.locator('.tracks [data-marks="alarms"] path').last();
  await expect(mark).toBeAttached();
  const { x, y, width, height } = (await mark.boundingBox())!;
  await page.mouse.move(x + width / 2, y + height / 2);
  await expect(page.locator('.peek .happened')).toHaveText(`Input: Back door ${MARKUP}`);

  await page.goto('/search');
  await expect(results(page).locator('img')).toHaveCount(4);
  await page.getByLabel('Text').fill('onerror');
  await expect(results(page)).toHaveText([/Input: Back door.*<img src=x/s]);
  await page.getByLabel('Kind').selectOption('Motion');
  await expect(headline(page)).toHaveText('No event matches.');
});

test('a site’s own recorder is searched too, and long results have pages', async ({ page }) => {
  for (let receipt = 1; receipt <= 25; receipt++) {
    const sale = { kind: 'sale', text: `Receipt ${receipt}.`, start: `-${600 - receipt}s` };
    await rig.api('POST', '/sites/shop-1/cameras/till/events', sale);
  }
  await signIn(page);
  await page.goto('/search?kind=sale');
  await expect(headline(page)).toHaveText('More than 24 events found.');
  await expect(results(page).first()).toContainText('Receipt 25.');
  await page.getByRole('link', { name: 'Older' }).click();
  await expect(results(page)).toHaveText([/Receipt 1\./]);

  const { code } = (await (
    await page.request.post('/api/v1/sites/shop-1/access-code', {
      headers: { 'Sec-Fetch-Site': 'same-origin' },
      data: {},
    })
  ).json()) as { code: string };
  const signedIn = () =>
    page.request.post(`${rig.sites[0].url}/api/v1/sign-in`, { data: { user: 'admin', password: code } });
  await expect(async () => expect(await signedIn()).toBeOK()).toPass();
  await page.goto(`${rig.sites[0].url}/search?kind=motion`);
  await expect(results(page).locator('img')).toHaveCount(3);
});

test('a live-only role gets the current alarms, and is told why it gets nothing else', async ({ page }) => {
  const [, door] = await movements();
  await signIn(page, 'wall', [{ role: 'viewer', scope: 'all', limits: { last_minutes: 0 } }]);
  await rig.api('POST', `/sites/${door.site}/cameras/door/events`, { kind: 'panic', text: 'A parcel' });
  await page.goto('/live');
  await expect(page.getByRole('log', { name: 'Alarms' })).toContainText('A parcel');
  await page.goto('/search?kind=motion');
  await expect(headline(page)).toHaveText('No event found in what you may see.');
  await expect(page.getByRole('main')).toContainText('You may only watch live');
  await page.goto(`/timeline?site=${door.site}&camera=door&at=${door.start_us}`);
  await expect(large(page)).toContainText(/You may only watch live.*An administrator can change your role/);
});

test('motion is switched on in the settings, and the site’s page shows that it works', async ({ page }) => {
  await signIn(page);
  await page.goto('/sites/shop-1');
  await press(page, 'Change settings');
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('Detect motion').selectOption('On');
  await openAction(page, 'More settings');
  await dialog.getByLabel('Send footage').selectOption('Around events');
  await fill(dialog, { 'Seconds sent before an event': '5' });
  await press(dialog, 'Show what changes');
  await press(dialog, 'Save');
  await expect(page.getByRole('row', { name: 'Send footage' })).toContainText('Around events');
  const door = page.locator('.cameras').getByRole('row', { name: 'door' });
  await expect(door).toContainText('Motion: working');
  await expect(door).toContainText('Motion: protected');
  await review(page);
});
