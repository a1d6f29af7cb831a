<script lang="ts">
  import Field from '../../components/Field.svelte';
  import type { Schemas } from '../../lib/api';
  import { t } from '../../texts';
  import ChangeForm from './ChangeForm.svelte';
  import { layersOf, planAtSite } from './changes';
  import Exceptions from './Exceptions.svelte';

  interface Props {
    site: string;
    camera: string;
    view: Schemas['SiteSettingsView'];
    reload: () => Promise<unknown>;
  }
  let { site, camera, view, reload }: Props = $props();

  const title = t.settings.names.hours;
  let typed = $state<string>();
  const { own, inherited } = $derived(layersOf(view, camera));
  const hours = $derived(typed ?? own.hours ?? '');
  const plan = () => planAtSite(site, camera, { hours: hours.trim() || null });
</script>

<section class="stack" aria-labelledby="hours">
  <h2 id="hours">{title}</h2>
  <Exceptions {view} {camera} keys={['hours']} />
  <ChangeForm {title} isChanged={hours !== (own.hours ?? '')} {plan} {reload} reset={() => (typed = undefined)}>
    <Field
      label={t.common.when}
      hint={t.settings.hoursHint}
      placeholder={inherited.hours ?? 'always'}
      bind:value={() => hours, (text) => (typed = text)}
    />
  </ChangeForm>
</section>
