<!-- @component Restarts a camera, or without one the site's agent, once it has said what won't be recorded. -->
<script lang="ts">
  import Dialog from '../../components/Dialog.svelte';
  import Previewed from '../../components/Previewed.svelte';
  import { api, ok } from '../../lib/api';
  import { cameraNames } from '../../lib/camera-names.svelte';
  import { t } from '../../texts';

  interface Props {
    site: string;
    camera?: string;
    ondone: () => void;
    onclose: () => void;
  }
  let { site, camera, ondone, onclose }: Props = $props();

  function send(_: object, dry_run: boolean) {
    const query = { dry_run };
    return camera
      ? ok(api.POST('/sites/{site}/cameras/{camera}/restart', { params: { path: { site, camera }, query } }))
      : ok(api.POST('/sites/{site}/restart', { params: { path: { site }, query } }));
  }
</script>

<Dialog title={camera ? t.support.restartOf(cameraNames.of(site, camera)) : t.support.restartAgent} {onclose}>
  <Previewed label={t.support.restart} request={{ camera }} {send} {ondone} oncancel={onclose} />
</Dialog>
