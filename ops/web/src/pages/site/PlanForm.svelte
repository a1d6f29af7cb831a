<!-- @component Shows a plan and saves it. One that may delete footage needs a tick. -->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import Form from '../../components/Form.svelte';
  import { t } from '../../texts';
  import { consent, mayDelete, onlyNarrowsHours, type Plan } from './settings';
  import SettingsPlan from './SettingsPlan.svelte';

  interface Props {
    plan: Plan;
    save: (acceptsDeletion: boolean) => Promise<unknown>;
    oncancel: () => void;
    children?: Snippet;
  }
  let { plan, save, oncancel, children }: Props = $props();

  let isAccepted = $state(false);
  const deletes = $derived(mayDelete(plan));
</script>

<Form
  label={deletes && !onlyNarrowsHours(plan) ? t.settings.saveAndDelete : t.common.save}
  disabled={deletes && !isAccepted}
  submit={() => save(isAccepted)}
  {oncancel}
>
  <SettingsPlan {plan} />
  {#if deletes}<label class="tick"><input type="checkbox" bind:checked={isAccepted} />{consent(plan)}</label>{/if}
  {@render children?.()}
</Form>
