<!-- @component A form whose change is saved only from the dialog that shows its plan. -->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import Dialog from '../../components/Dialog.svelte';
  import Form from '../../components/Form.svelte';
  import { t } from '../../texts';
  import PlanForm from '../site/PlanForm.svelte';
  import type { Change } from './changes';

  interface Props {
    title: string;
    isChanged: boolean;
    plan: () => Promise<Change>;
    /** Loads what is stored now. */
    reload: () => Promise<unknown>;
    /** Lets the fields show what is stored. */
    reset: () => void;
    children: Snippet;
  }
  let { title, isChanged, plan, reload, reset, children }: Props = $props();

  let change = $state.raw<Change>();
  let isSaved = $state(false);
  const close = () => (change = undefined);

  async function save(acceptsDeletion: boolean) {
    await change?.save(acceptsDeletion);
    await reload();
    reset();
    close();
    isSaved = true;
  }

  function discard() {
    isSaved = false;
    reset();
  }
</script>

<Form
  label={t.settings.review}
  primary={isChanged}
  disabled={!isChanged}
  submit={async () => (change = await plan())}
  oncancel={isChanged ? discard : undefined}
>
  {@render children()}
  {#if isSaved && !isChanged}<p class="small" role="status">{t.common.saved}</p>{/if}
</Form>
{#if change}
  <Dialog {title} onclose={close}>
    <div class="step"><PlanForm plan={change.plan} {save} oncancel={close} /></div>
  </Dialog>
{/if}
