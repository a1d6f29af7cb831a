import createClient from 'openapi-fetch';
import { t } from '../texts';
import { fetchFromAnyNode, Unanswered } from './failover';
import type { components, paths } from './schema';

export type Schemas = components['schemas'];

export const API = '/api/v1';
export const api = createClient<paths>({ baseUrl: API, fetch: (request) => fetchFromAnyNode(request) });

/** `message` is a sentence for the user. `status` is 0 if there was no answer. */
export class ApiError extends Error {
  constructor(
    readonly status: number,
    message: string,
    /** The end of the problem’s `type`. */
    readonly kind?: string,
    /** The footage that was refused because of its time. */
    readonly outOfSight?: Schemas['OutOfSight'] | null,
  ) {
    super(message);
  }

  static from(error: unknown): ApiError {
    return error instanceof ApiError ? error : new ApiError(0, error instanceof Error ? error.message : String(error));
  }
}

/** The API's messages are fragments, like those of a log. One that begins with a name keeps its case. */
export function sentence(text: string): string {
  const capitalized = /^[a-z']+[ ,]/.test(text) ? text[0].toUpperCase() + text.slice(1) : text;
  return /(^|[.!?])$/.test(capitalized) ? capitalized : `${capitalized}.`;
}

const DIRECTION_OVERRIDES = /[\u202a-\u202e\u2066-\u2069]/g;

/** In a name or a reason, they would turn round the page's own words that follow it. */
function withoutOverrides<T>(value: T): T {
  if (typeof value === 'string') return value.replace(DIRECTION_OVERRIDES, '') as T;
  if (Array.isArray(value)) return value.map(withoutOverrides) as T;
  if (!value || Object.getPrototypeOf(value) !== Object.prototype) return value;
  return Object.fromEntries(Object.entries(value).map(([key, member]) => [key, withoutOverrides(member)])) as T;
}

/** The body of a successful answer. Throws an `ApiError` otherwise. */
export async function ok<T>(request: Promise<{ data?: T; error?: unknown; response: Response }>): Promise<T> {
  const { data, error, response } = await request.catch((error: unknown) => {
    throw new ApiError(0, error instanceof Unanswered ? t.common.unanswered : t.common.noAnswer);
  });
  if (response.ok) return withoutOverrides(data as T);
  const { detail, type, out_of_sight } = (error ?? {}) as Partial<Schemas['Problem']>;
  const message = detail ? sentence(withoutOverrides(detail)) : t.common.httpStatus(response.status);
  throw new ApiError(response.status, message, type?.split(':').at(-1), out_of_sight);
}

/** Follows `next` until a list is complete. */
export async function allPages<P extends { next?: string | null }>(
  load: (cursor?: string) => Promise<P>,
): Promise<P[]> {
  const pages = [await load()];
  for (let next = pages[0].next; next; next = pages.at(-1)?.next) pages.push(await load(next));
  return pages;
}

export async function listCameras(site?: string): Promise<Schemas['Camera'][]> {
  const pages = await allPages((cursor) => ok(api.GET('/cameras', { params: { query: { site, cursor } } })));
  return pages.flatMap((page) => page.cameras);
}

export function cameraUrl(site: string, camera: string, rest: string): string {
  return `${API}/sites/${encodeURIComponent(site)}/cameras/${encodeURIComponent(camera)}/${rest}`;
}
