import { createRequire } from 'node:module';
import type { PlaywrightTestConfig } from '@playwright/test';

type Send = (this: unknown, message: string, ...rest: unknown[]) => void;
type Bundle = { ws: { prototype: { send: Send } } };

/**
 * Playwright sets the colour scheme of every context, with a command that Firefox ESR 153 doesn't know. It is replaced by
 * one that does nothing, so pages in Firefox always have the light theme.
 */
function skipColourSchemes() {
  const bundle = createRequire(import.meta.url)('playwright-core/lib/utilsBundle') as Bundle;
  const socket = bundle.ws.prototype;
  const { send } = socket;
  socket.send = function (message, ...rest) {
    send.call(this, message.replace('"emulation.setMediaFeaturesOverride"', '"session.status"'), ...rest);
  };
}

/** The options for Debian's Firefox, which is driven through WebDriver BiDi. */
export function firefox(): PlaywrightTestConfig['use'] {
  skipColourSchemes();
  // As on a phone, a scroll bar takes none of the page's width.
  const firefoxUserPrefs = { 'ui.useOverlayScrollbars': 1 };
  const launchOptions = { executablePath: '/usr/bin/firefox-esr', firefoxUserPrefs };
  return { browserName: 'firefox', channel: 'moz-firefox', launchOptions };
}
