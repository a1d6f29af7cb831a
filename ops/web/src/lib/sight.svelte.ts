import { api, ok, type Schemas } from './api';
import { clock } from './clock.svelte';
import { fleet } from './fleet.svelte';
import { session } from './session.svelte';
import { limitOf, requestsCover, type Footage, type Limit } from './sight';

const EVERY_MS = 5000;

/** What the signed-in user may see, and the request for more. */
class Sight {
  /** What the open dialog asks an approver for. */
  asking = $state.raw<Footage>();
  /** The user's own requests; `undefined` until they are known. */
  #own = $state.raw<Schemas['ApprovalList']['approvals']>();
  readonly mayAsk = $derived(session.isHub && !!session.user?.approval_required_for);

  /** Keeps the user's requests up to date, until the returned function is called. */
  follow() {
    if (!this.mayAsk) return;
    void this.reload();
    const timer = setInterval(() => {
      if (!document.hidden) void this.reload();
    }, EVERY_MS);
    return () => clearInterval(timer);
  }

  readonly reload = async () => {
    // The last answer stays: the banner reports a server that doesn't answer.
    const list = await ok(api.GET('/approvals')).catch(() => undefined);
    if (list) this.#own = list.approvals.filter(({ user }) => user === session.user?.name);
  };

  /** The first limit that keeps a part of this footage from the user. In doubt there is none, and the server decides. */
  limitOn(footage: Footage): Limit | undefined {
    const { user } = session;
    if (!user || (this.mayAsk && !this.#own)) return undefined;
    const approved = (this.#own ?? []).filter((one) => one.approved_by).map((one) => one.request);
    const viewer = { user, approved, labels: fleet.labels(footage.site), nowUs: clock.tickUs };
    const limits = (footage.cameras.length ? footage.cameras : ['']).map((camera) => limitOf(viewer, footage, camera));
    return limits.find((limit) => limit && limit.kind !== 'camera') ?? limits.find(Boolean);
  }

  /** Whether the user has asked for all of it, and still waits for an approver. */
  isAskedFor(footage: Footage): boolean {
    const requests = (this.#own ?? []).map((one) => one.request);
    const passed = { ...footage, to: Math.min(footage.to, clock.tickUs) };
    return footage.cameras.length > 0 && footage.cameras.every((camera) => requestsCover(requests, passed, camera));
  }
}

export const sight = new Sight();

export function momentOf({ site, camera }: { site: string; camera: string }, atUs: number): Footage {
  return { site, cameras: [camera], from: atUs, to: atUs };
}
