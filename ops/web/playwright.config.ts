import { join } from 'node:path';
import { defineConfig, type PlaywrightTestConfig } from '@playwright/test';
import { firefox } from './browser/firefox';
import { rig } from './browser/rig';

const chromium: PlaywrightTestConfig['use'] = {
  launchOptions: {
    // Chromium without its window and toolbar, which would take two fifths of its CPU time.
    executablePath: '/usr/lib/chromium/chromium-headless-shell',
    args: ['--no-proxy-server', '--disable-gpu', '--font-render-hinting=none'],
  },
};

// The tests of a file share one installation and run in order. The limits are meant for a busy machine.
export default defineConfig({
  testDir: 'browser',
  outputDir: join(rig.dir, 'browser'),
  workers: 1,
  maxFailures: 1,
  reporter: 'list',
  timeout: 400_000,
  expect: { timeout: 60_000 },
  use: {
    baseURL: rig.hub,
    actionTimeout: 60_000,
    viewport: { width: 1440, height: 900 },
    colorScheme: 'dark',
    locale: 'en-GB',
    // A site's certificate is signed by the installation's own authority.
    ignoreHTTPSErrors: true,
    screenshot: 'only-on-failure',
    ...(rig.firefox ? firefox() : chromium),
  },
});
