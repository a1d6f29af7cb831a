import { api, ApiError, ok, type Schemas } from './api';
import { clock } from './clock.svelte';
import { fetchFromAnyNode } from './failover';
import { fleet } from './fleet.svelte';

import { allows, type Right } from './rights';

const ANSWER_MS = 16_000;
const RENEWAL_MS = 3 * 3_600_000;
const RENEWAL_RETRY_MS = 600_000;

class Session {
  about = $state.raw<Schemas['SignInOptions']>();
  /** `null` if nobody is signed in; `undefined` until that is known. */
  user = $state.raw<Schemas['Whoami'] | null>();
  /** Set while the server doesn't answer: when it last did. */
  silentSinceUs = $state<number>();
  /** The session ended while the user was working. */
  hasExpired = $state(false);
  /** Just made, and shown instead of any page until the user has saved them. */
  recoveryCodes = $state.raw<string[]>();
  readonly isHub = $derived(this.about?.is_hub ?? true);
  #heardUs = clock.nowUs();
  #latest = 0;

  /** Called regularly: notices a silent server, changed rights and the end of the session. */
  readonly refresh = async () => {
    const [request, sentMs, signal] = [++this.#latest, Date.now(), AbortSignal.timeout(ANSWER_MS)];
    let hasMissed = false;
    const miss = () => {
      hasMissed = true;
      this.silentSinceUs = this.#heardUs;
    };
    const options = { signal, fetch: (request: Request) => fetchFromAnyNode(request, miss) };
    try {
      const [about, who] = await Promise.all([ok(api.GET('/about', options)), api.GET('/session', options)]);
      // Only this status ends a session.
      if (!who.response.ok && who.response.status !== 401) throw new Error(who.response.statusText);
      if (!hasMissed) clock.adjust(about.now_us, sentMs);
      this.#heardUs = about.now_us;
      if (this.silentSinceUs && this.user) fleet.reconnect();
      this.silentSinceUs = undefined;
      this.about = about;
      if (request === this.#latest) this.#setUser(who.data ?? null);
    } catch {
      miss();
    }
  };

  /** Returns false if the account also needs a code. */
  async signIn(user: string, password: string, code?: string): Promise<boolean> {
    try {
      await ok(api.POST('/sign-in', { body: { user: user.trim(), password, code } }));
    } catch (error) {
      if (ApiError.from(error).kind === 'code-needed') return false;
      throw error;
    }
    await this.refresh();
    return true;
  }

  /** Loads the page anew, so that nothing of this user stays in memory. */
  async signOut() {
    await ok(api.DELETE('/session'));
    sessionStorage.clear();
    location.assign('/');
  }

  /** At one site, or without `site` at all of them. */
  may(right: Right, site?: string): boolean {
    if (site && fleet.isCopy(site) && (right === 'operate' || right === 'administer')) return false;
    const place = site ? { site, labels: fleet.labels(site) } : 'everywhere';
    return allows(this.user?.grants ?? [], right, place);
  }

  /** Somebody who looks after one shop, and not after its technology. */
  get isShopkeeper(): boolean {
    const hasOneShop = fleet.sites?.length === 1 && !fleet.unjoined.size;
    return this.isHub && hasOneShop && !this.may('view') && !this.maySomewhere('administer');
  }

  /** Somebody who watches, and has no other work here. */
  get isGuard(): boolean {
    return (
      this.maySomewhere('watch') && !(['operate', 'export', 'audit'] as const).some((right) => this.maySomewhere(right))
    );
  }

  /** Whether live pictures are all that the user's roles allow. */
  get isLiveOnly(): boolean {
    return this.isGuard && !!this.user?.grants.every(({ limits }) => limits?.last_minutes === 0);
  }

  /** Keeps a wall signed in until the returned function is called. A refusal changes nothing, and the session then ends as usual. */
  keepSignedIn(): () => void {
    const renew = async () => {
      const answer = await api.POST('/session/renewal').catch(() => undefined);
      timer = setTimeout(() => void renew(), answer?.response.ok ? RENEWAL_MS : RENEWAL_RETRY_MS);
    };
    let timer = setTimeout(() => void renew(), RENEWAL_RETRY_MS);
    return () => clearTimeout(timer);
  }

  /** Whether recordings may be kept from the user, however recent they are. */
  get mayBeLiveOnly(): boolean {
    return (
      this.user?.approval_required_for === 'recordings' ||
      !!this.user?.grants.some(({ limits }) => limits?.last_minutes === 0)
    );
  }

  maySomewhere(right: Right): boolean {
    return allows(this.user?.grants ?? [], right, 'somewhere');
  }

  #setUser(user: Schemas['Whoami'] | null) {
    if (JSON.stringify(user) === JSON.stringify(this.user)) return;
    this.hasExpired = Boolean(this.user) && !user;
    this.user = user;
  }
}

export const session = new Session();
