import type { Page } from '@playwright/test';
import { expect, press, test } from './harness';

async function signOn(page: Page, login: string) {
  // The provider's own pages ask for a web font.
  await page.route(/^https:/, (route) => route.abort());
  await page.goto('/');
  await page.getByRole('link', { name: 'Use single sign-on' }).click();
  await page.locator('[name=login]').fill(login);
  await page.locator('[name=password]').fill('any');
  await press(page, 'Sign-in');
  await press(page, 'Continue');
}

test('somebody with an account signs in at the provider', async ({ page }) => {
  await signOn(page, 'ada');
  await press(page, 'Account and administration');
  await expect(page.getByText('ada@example.com')).toBeVisible();
});

test('somebody without an account is told so', async ({ page }) => {
  await signOn(page, 'bob');
  await expect(page.getByRole('alert')).toContainText('you have no account here');
});
