// The players in WebKitGTK, which has the engine of Safari. Playwright can't drive Debian's build, so this speaks WebDriver.

import { spawn } from 'node:child_process';
import { test } from '@playwright/test';
import { expect, PASSWORD, rig } from './harness';
import { tryPlayers, type Driver } from './player-steps';

/** It is free, since the test has a network namespace of its own. */
const PORT = 4444;

async function command<T>(path: string, body: object): Promise<T> {
  const response = await fetch(`http://127.0.0.1:${PORT}${path}`, { method: 'POST', body: JSON.stringify(body) });
  const { value } = (await response.json()) as { value: T };
  if (!response.ok) throw new Error(`${path}: ${JSON.stringify(value)}`);
  return value;
}

async function openBrowser(): Promise<Driver> {
  await expect(() => fetch(`http://127.0.0.1:${PORT}/status`)).toPass({ timeout: 60_000 });
  const session = `/session/${(await command<{ sessionId: string }>('/session', { capabilities: {} })).sessionId}`;
  await command(`${session}/window/rect`, { width: 1000, height: 900 });
  await command(`${session}/timeouts`, { implicit: 20_000 });
  return {
    goto: (path) => command(`${session}/url`, { url: rig.hub + path }),
    evaluate: (expression) => command(`${session}/execute/sync`, { script: `return ${expression}`, args: [] }),
    async click(value) {
      const element = await command(`${session}/element`, { using: 'css selector', value });
      // The driver's own pointer is off by the height of the browser's toolbar.
      await command(`${session}/execute/sync`, { script: 'arguments[0].click()', args: [element] });
    },
  };
}

test('Live, Timeline and a link play, and a step shows each frame once', async () => {
  const env = { PATH: process.env.PATH, HOME: rig.dir };
  const server = spawn('xvfb-run', ['-a', 'WebKitWebDriver', `--port=${PORT}`], {
    env,
    detached: true,
    stdio: 'ignore',
  });
  try {
    const driver = await openBrowser();
    const account = { user: 'guard', password: PASSWORD };
    await rig.api('POST', '/users', { ...account, grants: [{ role: 'administrator', scope: 'all' }] });
    await driver.goto('/');
    const request = { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(account) };
    expect(await driver.evaluate(`fetch('/api/v1/sign-in', ${JSON.stringify(request)}).then(({ ok }) => ok)`)).toBe(
      true,
    );
    // GStreamer shows a playlist with B-frames one frame late, so that camera is only played here.
    await tryPlayers(driver, 'till');
  } finally {
    process.kill(-server.pid!);
  }
});
