<script lang="ts">
  import Dialog from '../../components/Dialog.svelte';
  import Loaded from '../../components/Loaded.svelte';
  import Previewed from '../../components/Previewed.svelte';
  import Prose from '../../components/Prose.svelte';
  import { api, ok } from '../../lib/api';
  import { fleet } from '../../lib/fleet.svelte';
  import { Resource } from '../../lib/resource.svelte';
  import { formatInstant } from '../../lib/time';
  import { t } from '../../texts';

  let { site, revision, ondone }: { site: string; revision: number; ondone: (answer: { message: string }) => void } =
    $props();

  const params = $derived({ path: { site } });
  const history = new Resource(
    () => (revision ? ok(api.GET('/sites/{site}/camera-revisions', { params })) : undefined),
    { everyMs: 10_000 },
  );
  let target = $state<number>();
  const close = () => (target = undefined);
</script>

<section>
  <h2>{t.cameras.history}</h2>
  <Loaded of={history}>
    {#snippet children({ revisions })}
      <table class="list">
        <thead>
          <tr><th class="c-first">{t.common.when}</th><th>{t.common.who}</th><th>{t.cameras.change}</th><td></td></tr>
        </thead>
        <tbody>
          {#each revisions as entry}
            <tr>
              <td>{formatInstant(entry.at_us, fleet.zone(site))}</td>
              <td>{entry.by}</td>
              <td class={{ bad: entry.state === 'rejected' }}><Prose text={entry.message} /></td>
              <td class="buttons">
                {#if entry.state === 'applied' && entry.revision < revision}<button
                    class="btn quiet"
                    onclick={() => (target = entry.revision)}
                  >
                    {t.cameras.restore}
                  </button>{/if}
              </td>
            </tr>
          {/each}
        </tbody>
      </table>
    {/snippet}
  </Loaded>
</section>

{#if target !== undefined}
  <Dialog title={t.cameras.restoreTo(target)} onclose={close}>
    <Previewed
      label={t.cameras.restore}
      request={{ to: target, base_revision: revision }}
      oncancel={close}
      ondone={(answer) => {
        close();
        ondone(answer);
      }}
      send={(body, dry_run) => ok(api.POST('/sites/{site}/camera-rollback', { params, body: { ...body, dry_run } }))}
    />
  </Dialog>
{/if}
