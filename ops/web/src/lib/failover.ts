// A hub's address may lead to any of its nodes, and the one that has a request may die with it.

/** How long a read is repeated: enough for a load balancer to notice a dead node. */
const PATIENCE_MS = 12_000;
const PAUSE_MS = 500;
/** A node that hangs closes no connection. Each attempt that runs out gets twice the time, so a slow answer arrives. */
const FIRST_LIMIT_MS = 5000;
const LIMIT_MS_MAX = 80_000;

/** A change got no answer. It isn't repeated, since it may have been made. */
export class Unanswered extends Error {}

async function isHarmless(request: Request): Promise<boolean> {
  const url = new URL(request.url);
  if (request.method === 'GET' || /\/(sign-in|fleet\/import)$/.test(url.pathname)) return true;
  if (url.searchParams.get('dry_run') === 'true') return true;
  const body = (await request
    .clone()
    .json()
    .catch(() => null)) as { dry_run?: boolean } | null;
  return body?.dry_run === true;
}

/** The daemons answer with these statuses too, but they say why. */
function isFromProxy({ status, headers }: Response): boolean {
  return status >= 502 && status <= 504 && headers.get('content-type') !== 'application/problem+json';
}

/** Resolves only once the whole answer is there. */
async function attempt(request: Request, limitMs: number): Promise<Response> {
  const limit = new AbortController();
  const timer = setTimeout(() => limit.abort(new DOMException('', 'TimeoutError')), limitMs);
  try {
    const response = await fetch(request.clone(), { signal: AbortSignal.any([request.signal, limit.signal]) });
    if (isFromProxy(response)) throw new Error(response.statusText);
    await response.clone().arrayBuffer();
    return response;
  } finally {
    clearTimeout(timer);
  }
}

/** `fetch` that repeats reads and dry runs until a node answers. `onMiss` is called for each attempt that fails. */
export async function fetchFromAnyNode(request: Request, onMiss?: () => void): Promise<Response> {
  if (!(await isHarmless(request))) {
    return attempt(request, LIMIT_MS_MAX).catch((cause: unknown) => {
      throw new Unanswered('', { cause });
    });
  }
  let [limitMs, pausedMs] = [FIRST_LIMIT_MS, 0];
  for (;;) {
    try {
      return await attempt(request, limitMs);
    } catch (error) {
      if (request.signal.aborted) throw error;
      onMiss?.();
      if (error instanceof DOMException && error.name === 'TimeoutError') limitMs *= 2;
      pausedMs += PAUSE_MS;
      if (limitMs > LIMIT_MS_MAX || pausedMs > PATIENCE_MS) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
  }
}
