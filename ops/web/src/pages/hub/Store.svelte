<!-- @component The object store behind the hub: how far it is, and how long the nodes could do without it. -->
<script lang="ts">
  import Copyable from '../../components/Copyable.svelte';
  import Prose from '../../components/Prose.svelte';
  import type { Schemas } from '../../lib/api';
  import { clock } from '../../lib/clock.svelte';
  import { fleet } from '../../lib/fleet.svelte';
  import { formatBytes } from '../../lib/format';
  import { session } from '../../lib/session.svelte';
  import { formatInstant, formatRecent } from '../../lib/time';
  import { t } from '../../texts';
  import { isInUse, lockState, progress, type StoreStatus } from './store';

  let { store }: { store: StoreStatus } = $props();

  const SHAPES = {
    no_store: 'plain',
    not_initialised: 'unknown',
    working: 'plain',
    behind: 'offline',
    failing: 'loses',
    unknown: 'unknown',
  };
  const texts = t.hub.store;
  const recent = (us: number) => formatRecent(us, clock.tickUs, fleet.zone());
  const time = (us?: number | null) => (us ? recent(us) : t.common.unknown);
  const bytes = (count?: number) => (count === undefined ? t.common.unknown : formatBytes(count));
  const hours = (left?: number | null) => (left == null ? t.common.unknown : texts.hours(left));
</script>

{#snippet job(label: string, { done_us, failure }: Schemas['StoreJob'], lost: number)}
  <div>
    <dt>{label}</dt>
    <dd>
      {done_us ? recent(done_us) : texts.notYet}
      {#if failure}<span class="state loses" title={failure.why}>{texts.failing}</span>{/if}
      {#if lost}<span class="state loses">{texts.lost(lost)}</span>{/if}
    </dd>
  </div>
{/snippet}

<section class="stack store" aria-labelledby="store">
  <h2 id="store">{texts.title}</h2>
  {#if store.state === 'no_store'}
    <p>{texts.none}</p>
    {#if session.may('administer')}<p class="soft"><Prose text={texts.noneHint} /></p>{/if}
  {:else}
    <p class="row wide">
      <span class="state {SHAPES[store.state]}">{texts.states[store.state]}</span>
      {#if isInUse(store)}<span class="soft">{progress(store, recent)}</span>{/if}
      {#if store.url}<code>{store.url}</code>{/if}
    </p>
  {/if}
  {#if store.state === 'not_initialised' && session.may('administer')}
    <p class="soft">{texts.initHint}</p>
    <Copyable text="holdfast store init --recovery-key-file recovery.key" />
  {:else if isInUse(store)}
    {#if store.protection}
      <p class="row wide">
        <span class="state {store.protection.state === 'protected' ? 'plain' : 'unknown'}">
          {texts.protection[lockState(store.protection)]}
        </span>
        <span class="soft">{store.protection.verdict}</span>
      </p>
      {#if store.protection.findings.length}<p class="soft">
          <Prose text={store.protection.findings.join(' ')} />
        </p>{/if}
    {/if}
    <dl class="facts">
      <div>
        <dt>{texts.stored}</dt>
        <dd>{bytes(store.stored_bytes)}</dd>
      </div>
      <div>
        <dt>{texts.pending}</dt>
        <dd>{bytes(store.pending_bytes)}</dd>
      </div>
      <div>
        <dt>{texts.room}</dt>
        <dd>{hours(store.hours_left)}</dd>
      </div>
      {@render job(texts.backup, store.backup, 0)}
      {@render job(texts.expiry, store.expiry, 0)}
      {@render job(texts.verification, store.verification, store.lost_objects)}
      {#if store.protection?.lock}{@render job(texts.locks, store.protection.upkeep, 0)}{/if}
      {#if store.protection?.deleted_bytes}
        {const until = $derived(store.protection.deleted_until_us)}
        <div>
          <dt>{texts.stillLocked}</dt>
          <dd>
            {bytes(store.protection.deleted_bytes)}
            {#if until}<small>{t.common.until(formatInstant(until, fleet.zone()))}</small>{/if}
          </dd>
        </div>
      {/if}
    </dl>
    <table class="list nodes" aria-label={texts.nodes}>
      <thead>
        <tr>
          <th>{t.hub.node}</th><th>{texts.storedUntil}</th><th class="n">{texts.pending}</th>
          <th class="n">{texts.cached}</th><th class="n">{texts.indexRead}</th><th class="n">{texts.room}</th>
        </tr>
      </thead>
      <tbody>
        {#each store.nodes as { name, state, stored_until_us, report } (name)}
          <tr>
            <td>
              <span class="name">{name}</span>
              {#if state !== 'up'}<small>{t.hub.states[state]}</small>{/if}
              {#if report?.failure}<p class="bad"><Prose text={report.failure.why} /></p>{/if}
            </td>
            <td data-label={texts.storedUntil}>{time(stored_until_us)}</td>
            <td class="n" data-label={texts.pending}>{bytes(report?.pending_bytes)}</td>
            <td class="n" data-label={texts.cached}>{bytes(report?.cached_bytes)}</td>
            <td class="n" data-label={texts.indexRead}>{time(report?.indexed_us)}</td>
            <td class="n" data-label={texts.room}>
              {hours(report?.hours_left)}{#if report}<small>{bytes(report.room_bytes)}</small>{/if}
            </td>
          </tr>
        {/each}
      </tbody>
    </table>
  {/if}
</section>
