<!-- @component What a site needs next, if anything. -->
<script lang="ts">
  import Prose from '../../components/Prose.svelte';
  import { fleet } from '../../lib/fleet.svelte';
  import { session } from '../../lib/session.svelte';
  import { t } from '../../texts';

  let { site }: { site: string } = $props();

  const next = $derived(fleet.nextSteps.get(site));
</script>

{#if next}
  {const { step, detail } = $derived(next ?? { step: 'other' as const, detail: '' })}
  <p class="preview" role="status">
    <b>{t.rollout.nextStep}:</b>
    {#if (step === 'add_cameras' || step === 'correct_cameras') && session.may('administer', site)}
      <a href="/sites/{site}/cameras">{t.rollout.steps[step]}</a>.
    {:else}<b>{t.rollout.steps[step]}.</b>{/if}
    {t.rollout.reasons[step]}
    {#if detail}<Prose text={detail} />{/if}
  </p>
{/if}
