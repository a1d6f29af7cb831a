<!-- @component Edits a camera, or adds one. There is no preview while typing: half-typed passwords could lock the camera. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import Choice from '../../components/Choice.svelte';
  import Dialog from '../../components/Dialog.svelte';
  import Field from '../../components/Field.svelte';
  import Form from '../../components/Form.svelte';
  import { api, ok } from '../../lib/api';
  import { t } from '../../texts';

  import { addCameras, type CameraSettings } from './requests';

  interface Props {
    site: string;
    camera?: CameraSettings;
    revision?: number;
    ondone: (answer: { message: string }) => void;
    onclose: () => void;
  }
  let { site, camera, revision, ondone, onclose }: Props = $props();

  const before = untrack(() => ({
    name: camera?.name ?? '',
    url: camera?.url ?? '',
    sub_url: camera?.sub_url ?? '',
    username: camera?.username ?? '',
    password: '',
    transport: camera?.transport ?? 'tcp',
  }));
  const form = $state({ ...before });
  let id = $state('');
  const changes = $derived(
    Object.fromEntries(Object.entries(form).filter(([key, value]) => value !== before[key as keyof typeof before])),
  );

  async function submit() {
    if (!camera) return ondone(await addCameras(site, [{ ...changes, id, name: form.name || id, url: form.url }]));
    const params = { path: { site, camera: camera.id } };
    ondone(
      await ok(api.PATCH('/sites/{site}/cameras/{camera}', { params, body: { ...changes, base_revision: revision } })),
    );
  }
</script>

<Dialog title={camera ? t.common.editOf(camera.name || camera.id) : t.cameras.addByAddress} {onclose}>
  <Form label={t.cameras.tryAndSave} disabled={!Object.keys(changes).length} {submit} oncancel={onclose}>
    <div class="two">
      {#if !camera}<Field label={t.cameras.id} placeholder="till-1" required bind:value={id} />{/if}
      <Field label={t.common.name} bind:value={form.name} />
    </div>
    <Field
      label={t.cameras.url}
      hint={t.cameras.urlHint}
      placeholder="rtsp://10.7.1.20/main"
      required
      bind:value={form.url}
    />
    <Field label={t.cameras.subUrl} bind:value={form.sub_url} />
    <Choice
      label={t.cameras.transport}
      options={(['tcp', 'udp', 'multicast'] as const).map((name) => [name, t.cameras.transports[name]] as const)}
      bind:value={form.transport}
    />
    {#if form.transport === 'multicast'}<p class="small soft">{t.multicast.noLoginText}</p>{/if}
    <div class="two">
      <Field label={t.common.userName} bind:value={form.username} />
      <Field
        label={t.common.password}
        hint={camera && t.common.keepPassword}
        type="password"
        autocomplete="new-password"
        bind:value={form.password}
      />
    </div>
    <p class="small soft">{t.cameras.triedFirst}</p>
  </Form>
</Dialog>
