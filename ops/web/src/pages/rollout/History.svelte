<!-- @component The revisions of the fleet, each of which can be rolled back. -->
<script lang="ts">
  import Dialog from '../../components/Dialog.svelte';
  import { api, ok, sentence, type Schemas } from '../../lib/api';
  import { fleet } from '../../lib/fleet.svelte';
  import { formatInstant } from '../../lib/time';
  import { t } from '../../texts';
  import FleetChange from './FleetChange.svelte';

  interface Props {
    revisions: Schemas['FleetRevision'][];
    ondone: (done: Schemas['FleetPlan']) => unknown;
  }
  let { revisions, ondone }: Props = $props();

  let undone = $state(0);
  const close = () => (undone = 0);
</script>

<section class="stack" aria-labelledby="history">
  <h2 id="history">{t.rollout.history}</h2>
  <table class="list">
    <thead>
      <tr><th>{t.rollout.revision}</th><th>{t.common.when}</th><th>{t.common.who}</th><td></td></tr>
    </thead>
    <tbody>
      {#each revisions as { revision, at_us, by, message } (revision)}
        <tr>
          <td><b>{revision}.</b> {sentence(message)}</td>
          <td class="soft">{formatInstant(at_us, fleet.zone())}</td>
          <td class="soft">{by}</td>
          <td class="buttons">
            <button class="btn quiet" aria-label={t.rollout.undoOf(revision)} onclick={() => (undone = revision)}>
              {t.rollout.undo}
            </button>
          </td>
        </tr>
      {/each}
    </tbody>
  </table>
</section>

{#if undone}
  <Dialog title={t.rollout.undoOf(undone)} onclose={close}>
    <p>{t.rollout.undoText(revisions.filter(({ revision }) => revision > undone).length)}</p>
    <FleetChange
      label={t.rollout.undo}
      send={(terms) => ok(api.POST('/fleet/rollback', { body: { to: undone - 1, ...terms } }))}
      ondone={(done) => (close(), ondone(done))}
      oncancel={close}
    />
  </Dialog>
{/if}
