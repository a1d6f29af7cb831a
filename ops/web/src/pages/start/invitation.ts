import type { Schemas } from '../../lib/api';

/** `urls` are where people at the site will be able to sign in. */
export type Invitation = Schemas['CreatedJoinToken'] & { urls: string[] };
