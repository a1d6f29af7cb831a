import type { Page } from '@playwright/test';
import { PASSWORD, expect, press, review, signIn, test } from './harness';

// The provider's own pages ask for a web font.
test.beforeEach(({ page }) => page.route(/^https:/, (route) => route.abort()));

async function signOn(page: Page, login: string, target = '/') {
  await page.goto(target);
  await page.getByRole('link', { name: 'Use single sign-on' }).click();
  await atProvider(page, login);
}

async function atProvider(page: Page, login: string) {
  await page.locator('[name=login]').fill(login);
  await page.locator('[name=password]').fill('any');
  await press(page, 'Sign-in');
  await press(page, 'Continue');
}

test('somebody with an account signs in at the provider, and comes to the page that was asked for', async ({
  page,
}) => {
  await signOn(page, 'ada', '/problems?from=mail');
  await expect(page).toHaveURL('/problems?from=mail');
  await press(page, 'Account and administration');
  await expect(page.getByText('ada@example.com')).toBeVisible();
});

test('somebody without an account is told so', async ({ page }) => {
  await signOn(page, 'bob');
  await expect(page.getByRole('alert')).toContainText('you have no account here');
  await expect(page.getByText(/subject `bob` is refused.*At UserInfo: email/)).toBeVisible();
});

test('an administrator binds and unbinds accounts, and links her own', async ({ page }) => {
  await signIn(page);
  await page.goto('/accounts');
  const dialog = page.getByRole('dialog');
  const row = (user: string) => page.getByRole('row').filter({ hasText: user });
  await press(page, 'Bind eve@example.com');
  await dialog.getByLabel('Subject').fill('4711');
  await dialog.getByRole('button', { name: 'Bind' }).click();
  await expect(row('eve@')).toContainText('Single sign-on as 4711');
  await review(page);
  await press(page, 'Unbind eve@example.com');
  await dialog.getByRole('button', { name: 'Unbind' }).click();
  await expect(row('eve@')).toContainText('not bound yet');

  async function link(login: string) {
    await dialog.getByLabel('Current password').fill(PASSWORD);
    await press(page, 'Link');
    await atProvider(page, login);
  }
  async function openOwn() {
    await press(page, 'Account and administration');
    await page.getByRole('menuitem', { name: 'Single sign-on' }).click();
  }
  await openOwn();
  await link('ada');
  await expect(dialog.getByRole('alert')).toContainText('already has the account `ada@example.com`');
  await page.context().clearCookies({ name: /^_session/ });
  await link('chief');
  await openOwn();
  await expect(dialog).toContainText('chief');
  await press(page, 'Unlink');
  await expect(page.getByRole('link', { name: 'Use single sign-on' })).toBeVisible();
});
