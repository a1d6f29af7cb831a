import { api, ok, type Schemas } from '../../lib/api';

export type Device = Schemas['FoundDevice'];
export type CameraSettings = NonNullable<Device['proposal']>;
export interface Login {
  username?: string;
  password?: string;
}

/** A device with the login that it was asked with. */
export interface Candidate {
  device: Device;
  login: Login;
  chosen: boolean;
}

/** Searches the site's network, or asks the device at `address`. */
export async function search(site: string, typed: Login, address?: string): Promise<Candidate[]> {
  const login = typed.username ? { ...typed } : {};
  const body = { ...login, address: address || undefined };
  const { devices } = await ok(api.POST('/sites/{site}/camera-search', { params: { path: { site } }, body }));
  return devices.map((device) => ({ device, login, chosen: device.state === 'ready' }));
}

let trials: Promise<unknown> = Promise.resolve();

/** Has the site connect to a camera and take a picture. One at a time, since the site is recording meanwhile. */
export function tryCamera(site: string, body: CameraSettings) {
  const trial = trials.then(() => ok(api.POST('/sites/{site}/camera-trial', { params: { path: { site } }, body })));
  trials = trial.catch(() => {});
  return trial;
}

export async function addCameras(site: string, cameras: CameraSettings[]) {
  return ok(api.POST('/sites/{site}/cameras', { params: { path: { site } }, body: { cameras } }));
}

/** The password goes to a new host only if it is given again. */
export async function followCamera(site: string, { device, login }: Candidate) {
  const params = { path: { site, camera: device.camera ?? '' } };
  return ok(api.PATCH('/sites/{site}/cameras/{camera}', { params, body: { host: device.moved_to, ...login } }));
}
