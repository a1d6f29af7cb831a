import type { Schemas } from '../../lib/api';
import { formatBytes } from '../../lib/format';
import { t } from '../../texts';

export type StoreStatus = Schemas['StoreStatus'];
type Progress = Pick<StoreStatus, 'stored_until_us' | 'first_upload_bytes' | 'waits_for'>;
type Protection = Pick<Schemas['StoreProtection'], 'state' | 'lock'> & {
  bucket?: Pick<Schemas['BucketBehaviour'], 'lock' | 'default_lock'> | null;
};

export const isInUse = (store?: Pick<StoreStatus, 'state'>) =>
  !!store && store.state !== 'no_store' && store.state !== 'not_initialised';

/** How far the store is. It names a time only if all footage until then is stored. */
export function progress(store: Progress, formatTime: (us: number) => string): string {
  const texts = t.hub.store;
  const waits = store.waits_for.length ? texts.waitsFor(store.waits_for) : '';
  if (store.first_upload_bytes > 0)
    return `${texts.firstUpload(formatBytes(store.first_upload_bytes))} ${waits}`.trim();
  if (store.stored_until_us <= 0) return waits || texts.notKnown;
  return `${texts.completeUntil(formatTime(store.stored_until_us))} ${waits}`.trim();
}

/** Locks that hold but don't cover all footage are not the same as none. */
export function lockState({ state, bucket, lock }: Protection): keyof typeof t.hub.store.protection {
  return state === 'unprotected' && bucket?.lock === 'holds' && (lock ?? bucket.default_lock) ? 'partly' : state;
}
