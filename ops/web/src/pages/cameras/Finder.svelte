<script lang="ts">
  import Field from '../../components/Field.svelte';
  import Form from '../../components/Form.svelte';
  import { sentence } from '../../lib/api';
  import { formatBytes } from '../../lib/format';
  import { SECOND, DAY } from '../../lib/time';
  import { t } from '../../texts';
  import FoundCamera from './FoundCamera.svelte';

  import { addCameras, followCamera, search, type Candidate } from './requests';

  let { site, ondone }: { site: string; ondone: (answer: { message: string }) => void } = $props();

  const login = $state({ username: '', password: '' });
  let address = $state('');
  let candidates = $state<Candidate[]>();
  let moved = $state.raw<Candidate[]>([]);
  const chosen = $derived(
    (candidates ?? []).flatMap(({ device, login, chosen }) =>
      chosen && device.proposal ? { ...device.proposal, ...login } : [],
    ),
  );
  const rateBps = $derived(chosen.reduce((sum, camera) => sum + (camera.rate_bps ?? 0), 0));

  async function find() {
    candidates = undefined;
    moved = [];
    const found = await search(site, login, address.trim());
    moved = found.filter(({ device }) => device.moved_to);
    candidates = found.filter(({ device }) => device.state !== 'added');
  }

  async function follow(camera: Candidate) {
    ondone(await followCamera(site, camera));
    moved = moved.filter((other) => other !== camera);
  }

  async function add() {
    ondone(await addCameras(site, chosen));
    const left = candidates?.filter(({ chosen }) => !chosen);
    candidates = left?.length ? left : undefined;
  }
</script>

<section class="stack" aria-label={t.cameras.find}>
  <h2>{t.cameras.find}</h2>
  <p class="soft">{t.cameras.findText}</p>
  <Form label={t.cameras.search} primary={!chosen.length} submit={find}>
    <div class="two filters">
      <Field label={t.common.userName} bind:value={login.username} />
      <Field label={t.common.password} type="password" autocomplete="new-password" bind:value={login.password} />
      <Field label={t.cameras.address} placeholder="10.7.1.20" bind:value={address} />
    </div>
  </Form>
</section>

{#each moved as camera (camera)}
  <Form label={t.cameras.follow(camera.device.moved_to ?? '')} submit={() => follow(camera)}>
    <p>{sentence(camera.device.detail)}</p>
  </Form>
{/each}

{#if candidates && (candidates.length || !moved.length)}
  <section class="stack">
    <div role="status"><h2>{t.cameras.found(candidates.length)}</h2></div>
    {#if candidates.length}
      <ul class="found">
        {#each candidates as candidate, index (candidate)}<FoundCamera
            {site}
            bind:candidate={candidates[index]}
            onfound={(cameras) => candidates?.splice(index, 1, ...cameras)}
          />{/each}
      </ul>
      <Form label={t.cameras.record(chosen.length)} disabled={!chosen.length} submit={add}>
        {#if rateBps}<p class="soft">{t.cameras.need(rateBps, formatBytes((rateBps / 8) * (DAY / SECOND)))}</p>{/if}
      </Form>
    {:else}<p class="soft">{t.cameras.noneFound}</p>{/if}
  </section>
{/if}
