// Three nodes, one of them dead, started by `tests/tests/e2e/browser_alert.rs`. It has received the mail about an event.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, fill, headline, PASSWORD, press, review, rig, signIn, test } from './harness';
import { expectMoving, readClocks } from './video';

const NAME = 'Köln <b>Süd';
const mail = (name: string) => readFileSync(join(rig.dir, `${name}.html`), 'utf8');

test('a guard comes from the mail to the playing moment', async ({ page }) => {
  const grants = [{ role: 'viewer', scope: { sites: ['shop-1'] } }];
  await rig.api('POST', '/users', { user: 'guard', password: PASSWORD, grants });
  const eventMs = Number(readFileSync(join(rig.dir, 'event-us'), 'utf8')) / 1000;
  await page.setContent(mail('event'));
  await expect(page.getByRole('heading')).toContainText(`door at ${NAME}, camera Tür`);
  await page.getByRole('link', { name: 'Play this moment' }).click();
  await fill(page, { 'User name': 'guard', Password: PASSWORD });
  await press(page, 'Sign in');

  const picture = page.getByRole('figure', { name: 'Tür' });
  const playheadMs = async () => Number(await page.getByRole('slider').getAttribute('aria-valuenow')) / 1000;
  // The camera paints the time into its pictures.
  const shownMs = async () => (await readClocks(picture))[0].capturedMs - eventMs;
  await expect.poll(async () => Math.abs(await shownMs()), { intervals: [100] }).toBeLessThan(2500);
  await expectMoving(picture);
  await expect.poll(playheadMs).toBeGreaterThan(eventMs);
  await review(page);
});

test('the mail about a dead recorder leads to its site', async ({ page }) => {
  await rig.do('kill-agent');
  await page.setContent(mail('recorder'));
  // The hub takes some seconds to notice a dead node, so the first mail's spare link may have led there.
  const links = await page.getByRole('link').evaluateAll((all: HTMLAnchorElement[]) => all.map(({ origin }) => origin));
  expect(links.sort()).toEqual([...rig.nodes].sort());
  await page.getByRole('link', { name: 'Open the site' }).click();
  await fill(page, { 'User name': 'guard', Password: PASSWORD });
  await press(page, 'Sign in');
  await expect(headline(page)).toHaveText(NAME);
  await expect(page.getByRole('main')).toContainText(/The recorder is down; the standby hub-\d records its camera\./);
  await review(page);

  await signIn(page);
  await page.goto('/hub');
  const standby = page.getByRole('cell', { name: '1 recording now' });
  const [free, all] = /(\d+) of (\d+) streams free/
    .exec(await standby.innerText())!
    .slice(1)
    .map(Number);
  expect(all - free).toBe(1);
  await review(page);
});
