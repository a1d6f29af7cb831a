<script lang="ts">
  import Dialog from '../../components/Dialog.svelte';
  import Previewed from '../../components/Previewed.svelte';
  import Refusal from '../../components/Refusal.svelte';
  import { api, ok } from '../../lib/api';
  import { cameraNames } from '../../lib/camera-names.svelte';
  import { fleet } from '../../lib/fleet.svelte';
  import { href } from '../../lib/links';
  import { Resource } from '../../lib/resource.svelte';
  import { session } from '../../lib/session.svelte';
  import { formatInstant, formatRange } from '../../lib/time';
  import { t } from '../../texts';

  let { site }: { site: string } = $props();

  const holds = new Resource(() => ok(api.GET('/sites/{site}/holds', { params: { path: { site } } })), {
    everyMs: 10_000,
  });
  const active = $derived(holds.value?.holds.filter((hold) => !hold.over && !hold.released_us) ?? []);
  let releasing = $state<number>();

  function close() {
    releasing = undefined;
    void holds.reload();
  }
</script>

{#if holds.error?.status}<Refusal error={holds.error} />{/if}
{#if active.length}
  <section>
    <h2>{t.site.holds}</h2>
    <table class="list">
      <thead><tr><th>{t.common.reason}</th><th>{t.exports.footage}</th><th>{t.site.keptUntil}</th><td></td></tr></thead>
      <tbody>
        {#each active as hold (hold.hold)}
          {const certainFrom = $derived(Math.max(0, ...Object.values(hold.certain_from_us ?? {})))}
          <tr>
            <td><b>{hold.reason}</b><small>{hold.by}</small></td>
            <td>
              <a href={href('/timeline', { site, at: hold.from_us })}>
                {formatRange(hold.from_us, hold.to_us, fleet.zone(site))}
              </a>
              <small>
                {hold.cameras.map((camera) => cameraNames.of(site, camera)).join(', ') || t.site.allCameras}
              </small>
              {#if hold.state === 'lost'}<p class="bad">{t.site.heldFootageLost}</p>{/if}
              {#if certainFrom}<p class="bad">
                  {t.retention.certainFrom(formatInstant(certainFrom, fleet.zone(site)))}
                </p>{/if}
            </td>
            <td data-label={t.site.keptUntil}>
              {formatInstant(hold.until_us, fleet.zone(site))}{#if !hold.confirmed_us}<small>
                  {t.site.unconfirmed}
                </small>{/if}
            </td>
            <td class="buttons">
              {#if session.may('operate', site)}<button class="btn quiet" onclick={() => (releasing = hold.hold)}>
                  {t.site.release}
                </button>{/if}
            </td>
          </tr>
        {/each}
      </tbody>
    </table>
  </section>
{/if}

{#if releasing !== undefined}
  <Dialog title={t.site.releaseHold} onclose={close}>
    <Previewed
      label={t.site.release}
      request={{ site, hold: releasing }}
      ondone={close}
      oncancel={close}
      send={(path, dry_run) =>
        ok(api.POST('/sites/{site}/holds/{hold}/release', { params: { path }, body: { dry_run } }))}
    />
  </Dialog>
{/if}
