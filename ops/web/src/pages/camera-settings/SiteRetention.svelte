<script lang="ts">
  import Field from '../../components/Field.svelte';
  import type { Schemas } from '../../lib/api';
  import { t } from '../../texts';
  import { readNumber } from '../site/settings';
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

  const texts = t.cameraSettings;
  const LABELS = { keep_days_max: texts.days, keep_gb_max: texts.gb };
  const KEYS = Object.keys(LABELS) as (keyof typeof LABELS)[];

  let typed = $state<Partial<typeof LABELS>>({});
  const { own, inherited } = $derived(layersOf(view, camera));
  const changed = $derived(KEYS.filter((key) => typed[key] !== undefined && typed[key] !== String(own[key] ?? '')));

  function plan() {
    const read = (text = '', label: string) => (text.trim() ? readNumber(text, label) : null);
    return planAtSite(site, camera, Object.fromEntries(changed.map((key) => [key, read(typed[key], LABELS[key])])));
  }
</script>

<section class="stack" aria-labelledby="at-site">
  <h2 id="at-site">{texts.atSite}</h2>
  <Exceptions {view} {camera} keys={KEYS} />
  <ChangeForm title={texts.atSite} isChanged={changed.length > 0} {plan} {reload} reset={() => (typed = {})}>
    <p class="small soft">{texts.emptyIsSite} {texts.atSiteText}</p>
    <div class="two">
      {#each KEYS as key (key)}
        <Field
          label={LABELS[key]}
          hint={inherited[key] ? texts.asSite(String(inherited[key])) : undefined}
          inputmode="decimal"
          bind:value={() => typed[key] ?? String(own[key] ?? ''), (text) => (typed[key] = text)}
        />
      {/each}
    </div>
  </ChangeForm>
</section>
