// What the players must do in every browser. The cameras are in `tests/tests/e2e/browser_guard.rs`: `door` has B-frames, and
// each of its ten pictures a second shows the time of its capture.

import type { Schemas } from '../src/lib/api';
import { expect, rig } from './harness';
import { clocksOf, decodeClocks } from './video';

/** A browser that is signed in. */
export interface Driver {
  goto(path: string): Promise<unknown>;
  evaluate<T>(expression: string): Promise<T>;
  click(selector: string): Promise<unknown>;
}

const SECOND = 1_000_000;
const QUICKLY = { intervals: [30] };

class Player {
  constructor(
    readonly driver: Driver,
    readonly video: string,
  ) {}

  press = (name: string) => this.driver.click(`button[aria-label="${name}"]`);

  /** When the picture was captured, in microseconds. NaN while there is none. */
  shown = async () => {
    const videos = `[...document.querySelectorAll('${this.video}')].filter((video) => video.readyState > 1 && !video.seeking)`;
    const [clock] = await this.driver.evaluate<ReturnType<typeof clocksOf>>(`(${String(clocksOf)})(${videos})`);
    // Right after a seek, WebKitGTK may draw a white picture into a canvas, sometimes with specks.
    return !clock || clock.capturedMs % 2 ** 20 === 2 ** 20 - 1 ? NaN : clock.capturedMs * 1000;
  };
  expectNear = (at: number) =>
    expect.poll(async () => Math.abs((await this.shown()) - at), QUICKLY).toBeLessThan(SECOND);

  /** Each press has to show the next of `frames`. What the canvas gets before that frame may be no picture at all. */
  async expectSteps(name: string, frames: number[]) {
    for (const frame of frames) {
      await this.press(name);
      await expect.poll(this.shown, { ...QUICKLY, message: `${name}, through ${frames.join()}` }).toBe(frame);
    }
  }

  /** `recorded` has the frames as ffmpeg decodes them. */
  async expectEachFrameOnce(gap: Schemas['Gap'], recorded: number[]) {
    let first = -1;
    await expect.poll(async () => (first = recorded.indexOf(await this.shown())), QUICKLY).not.toBe(-1);
    const frames = recorded.slice(first, recorded.findIndex((at) => at > gap.to_us + 1.2 * SECOND) + 1);
    expect(frames[0]).toBeLessThan(gap.from_us - 0.3 * SECOND);
    await this.expectSteps('Next frame', frames.slice(1));
    await this.expectSteps('Previous frame', frames.toReversed().slice(1));
  }

  setSpeed(speed: number) {
    const select = `Object.assign(document.querySelector('select[aria-label="Speed"]'), { value: '${speed}' })`;
    return this.driver.evaluate(`${select}.dispatchEvent(new Event('change', { bubbles: true }))`);
  }
}

/** Watches Live while the recorder dies, and returns the gap. */
async function watchTakeover(driver: Driver, camera: string): Promise<Schemas['Gap']> {
  const live = new Player(driver, '.wall video');
  await driver.goto('/live?site=shop-1&camera=door');
  await expect.poll(live.shown).toBeGreaterThan(Date.now() * 1000 + 6 * SECOND);
  await rig.do('kill-agent');
  await expect.poll(live.shown).toBeGreaterThan(Date.now() * 1000 + SECOND);
  await expect.poll(live.shown).toBeGreaterThan(Date.now() * 1000 + 6 * SECOND);
  await driver.goto('/healthz');
  await rig.do('start-agent');
  let gap: Schemas['Gap'] | undefined;
  await expect(async () => {
    expect(await rig.api('GET', '/sites/shop-1/reconcile')).toMatchObject({ equal: true });
    const { gaps } = (await rig.api('GET', `/gaps?camera=${camera}`)) as Schemas['Gaps'];
    gap = gaps.find(({ cause }) => cause === 'host_down');
    expect(gap).toBeDefined();
  }).toPass({ timeout: 60_000 });
  return gap!;
}

/** Returns the path of the link, and the address of its video. */
async function makeCase(camera: string, from_us: number, to_us: number): Promise<[string, string]> {
  const order = { clips: [{ camera, from_us, to_us }], case: { number: '1', reason: 'theft' } };
  const { id } = ((await rig.api('POST', '/sites/shop-1/exports', order)) as Schemas['CreatedExport']).export!;
  const job = async () => (await rig.api('GET', `/exports/${id}`)) as Schemas['Job'];
  await expect.poll(job).toMatchObject({ state: 'done' });
  const link = { recipient: 'police', until_us: to_us + 3600 * SECOND };
  const { path } = (await rig.api('POST', `/exports/${id}/links`, link)) as Schemas['CreatedCaseLink'];
  return [path!, `${rig.hub}${path}/videos/${(await job()).files[0].name}`];
}

/** It steps through the frames of `camera`. */
export async function tryPlayers(driver: Driver, camera: string) {
  const gap = await watchTakeover(driver, camera);
  const before = gap.from_us - 1.2 * SECOND;
  const [link, video] = await makeCase(camera, before, gap.to_us + 4 * SECOND);
  const recorded = decodeClocks(video).map((ms) => ms * 1000);

  const timeline = new Player(driver, '.big[aria-busy="false"] video');
  await driver.goto(`/timeline?site=shop-1&camera=door&at=${before}&play=1`);
  await expect.poll(timeline.shown, QUICKLY).toBeGreaterThan(gap.to_us + 2 * SECOND);
  await driver.goto(`/timeline?site=shop-1&camera=${camera}&at=${before + 0.3 * SECOND}&span=${60 * SECOND}`);
  await timeline.expectNear(before);
  await timeline.expectEachFrameOnce(gap, recorded);
  await timeline.press('Play backwards');
  await expect.poll(timeline.shown, QUICKLY).toBeLessThan(before - 2 * SECOND);
  await timeline.press('Pause');
  await timeline.press('Play');
  await expect.poll(timeline.shown, QUICKLY).toBeGreaterThan(before - SECOND);
  await timeline.setSpeed(64);
  await expect.poll(timeline.shown, QUICKLY).toBeGreaterThan(gap.to_us + 5 * SECOND);

  const linked = new Player(driver, 'video');
  await driver.goto(link);
  await linked.press('Next frame');
  await expect.poll(linked.shown, QUICKLY).toBe(recorded[1]);
  await linked.expectEachFrameOnce(gap, recorded);
  await driver.click('.controls .primary');
  await expect.poll(linked.shown, QUICKLY).toBeGreaterThan(gap.to_us + SECOND);
  await linked.setSpeed(16);
  await linked.press('Play backwards');
  await expect.poll(linked.shown, QUICKLY).toBe(recorded[0]);
}
