<script lang="ts">
  import Choice from '../../components/Choice.svelte';
  import type { Schemas } from '../../lib/api';
  import { t } from '../../texts';
  import Detectors from '../site/Detectors.svelte';
  import ChangeForm from './ChangeForm.svelte';
  import { layersOf, planAtSite, type Footage } from './changes';
  import Exceptions from './Exceptions.svelte';
  import MaskEditor from './MaskEditor.svelte';
  import type { Mask } from './masks';
  import Still from '../../components/Still.svelte';

  interface Props {
    site: string;
    camera: string;
    /** Missing until the camera has been recorded. */
    info?: Schemas['Camera'];
    view: Schemas['SiteSettingsView'];
    isInFile: boolean;
    reload: () => Promise<unknown>;
  }
  let { site, camera, info, view, isInFile, reload }: Props = $props();

  const KEYS = ['motion', 'motion_sensitivity', 'motion_masks'] as const;
  const texts = t.cameraSettings;
  const SENSITIVITIES = Object.entries(texts.sensitivities) as [keyof typeof texts.sensitivities, string][];

  let edits = $state.raw<Footage>({});
  const { own, inherited } = $derived(layersOf(view, camera));
  const wanted = $derived({ ...own, ...edits });
  const text = (footage: Footage) => JSON.stringify(KEYS.map((key) => footage[key] ?? null));
  const masks = $derived(wanted.motion_masks ?? inherited.motion_masks ?? []);
  const switchOf = (isOn: boolean) => t.settings.choices[isOn ? 'on' : 'off'];
  const edit = (keys: Footage) => (edits = { ...edits, ...keys });

  /** An empty list is needed only to override the site's masks. */
  function setMasks(masks: Mask[]) {
    edit({ motion_masks: masks.length || inherited.motion_masks?.length ? masks : null });
  }
</script>

<section class="stack" aria-labelledby="motion">
  <h2 id="motion">{texts.motion}</h2>
  <div>
    {#if info?.streams.some(({ detectors }) => detectors?.length)}<Detectors camera={info} />{:else if info}
      <p class="small soft">{texts.noDetector}</p>
    {/if}
  </div>
  <Exceptions {view} {camera} keys={[...KEYS]} />
  <ChangeForm
    title={texts.motion}
    isChanged={text(wanted) !== text(own)}
    plan={() => planAtSite(site, camera, edits)}
    {reload}
    reset={() => (edits = {})}
  >
    <div class="two instants">
      <Choice
        label={t.settings.names.motion}
        options={[
          [null, inherited.motion == null && isInFile ? texts.asFile : texts.asSite(switchOf(!!inherited.motion))],
          [true, switchOf(true)],
          [false, switchOf(false)],
        ]}
        bind:value={() => wanted.motion ?? null, (motion) => edit({ motion })}
      />
      <Choice
        label={texts.names.motion_sensitivity}
        options={[
          [
            null,
            inherited.motion_sensitivity == null && isInFile
              ? texts.asFile
              : texts.asSite(texts.sensitivities[inherited.motion_sensitivity ?? 'normal']),
          ],
          ...SENSITIVITIES,
        ]}
        bind:value={() => wanted.motion_sensitivity ?? null, (motion_sensitivity) => edit({ motion_sensitivity })}
      />
    </div>
    <MaskEditor hint={t.cameraSettings.masksText} {masks} onchange={setMasks}>
      {#snippet behind(layer)}<Still {site} {camera} width={960}>{@render layer()}</Still>{/snippet}
    </MaskEditor>
    {const notes = $derived(
      [
        !wanted.motion_masks && masks.length && texts.masksInherited,
        isInFile && texts.masksInFile,
        !(wanted.motion ?? inherited.motion ?? isInFile) && masks.length && texts.masksUnused,
      ].filter(Boolean),
    )}
    {#if notes.length}<p class="small soft">{notes.join(' ')}</p>{/if}
  </ChangeForm>
</section>
