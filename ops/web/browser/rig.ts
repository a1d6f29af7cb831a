// The installation under test, which `tests/src/browser.rs` has started.

import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';

interface Description {
  socket: string;
  dir: string;
  programs: string;
  hub: string;
  hubLog: string;
  tokenFile: string;
  authority: string;
  firefox?: boolean;
  /** The path of a page that the scene has prepared, such as a case's link. */
  link: string;
  /** Of a hub of several. Actions count them in this order. */
  nodes: string[];
  /** The URL at which the hub expects the test to take webhooks. */
  receiver: string;
  /** The folder in which the first site's cameras read the events that they are to report. */
  cameraLogs: string;
  /** The address of a camera that no site has yet. */
  camera: string;
  sites: { id: string; url: string; config: string; namespace: string; address: string; hubAddress: string }[];
}

type Action =
  | `${'start' | 'kill'}-${'hub' | 'agent' | 'cameras'}`
  | 'pause-hub'
  | 'resume-hub'
  | 'take-store'
  | 'return-store'
  | 'expire'
  | 'install'
  | 'go-back'
  | 'cut'
  | 'heal'
  | 'await-recording'
  | 'await-protected';

const file = process.env.HOLDFAST_RIG;
if (!file) throw new Error('Browser tests need an installation: run `cargo nextest run e2e::browser`');
const description: Description = JSON.parse(readFileSync(file, 'utf8'));

export const rig = {
  ...description,

  async do(action: Action, site = 0) {
    const socket = connect(description.socket);
    socket.write(`${action} ${site}\n`);
    const answer = await text(socket);
    if (answer !== 'ok') throw new Error(`${action}: ${answer}`);
  },

  /** Calls the hub with its own token. */
  async api(method: string, path: string, body?: unknown) {
    const token = readFileSync(description.tokenFile, 'utf8').trim();
    const headers = { Authorization: `Bearer ${token}`, 'Content-Type': 'application/json', Connection: 'close' };
    const response = await fetch(`${description.hub}/api/v1${path}`, { method, headers, body: JSON.stringify(body) });
    if (!response.ok) throw new Error(`${method} ${path}: ${await response.text()}`);
    return response.json();
  },

  /** The output of the `holdfast` command. Throws if it fails. */
  holdfast(...args: string[]): string {
    return execFileSync(join(description.programs, 'holdfast'), args, { encoding: 'utf8' });
  },
};
