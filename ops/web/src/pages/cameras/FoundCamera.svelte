<script lang="ts">
  import { untrack } from 'svelte';
  import Field from '../../components/Field.svelte';
  import Form from '../../components/Form.svelte';
  import Prose from '../../components/Prose.svelte';
  import { ApiError, sentence } from '../../lib/api';
  import { formatVideo } from '../../lib/format';
  import { Resource } from '../../lib/resource.svelte';
  import { t } from '../../texts';

  import { search, tryCamera, type Candidate } from './requests';

  interface Props {
    site: string;
    candidate: Candidate;
    /** Gets the device's cameras, once it has accepted a login. */
    onfound: (cameras: Candidate[]) => void;
  }

  let { site, candidate = $bindable(), onfound }: Props = $props();

  const { device, login } = untrack(() => candidate);
  const other = $state({ username: login.username ?? '', password: '' });
  const trial = new Resource(() => (device.proposal ? tryCamera(site, { ...device.proposal, ...login }) : undefined));
  const name = device.name || device.address;

  async function retry() {
    const found = await search(site, other, device.service);
    if (!found.some(({ chosen }) => chosen))
      throw new ApiError(409, sentence(found[0]?.device.detail || t.cameras.noneFound));
    onfound(found.filter(({ device }) => device.state !== 'added'));
  }
</script>

<li aria-label={name}>
  {#if device.proposal}
    <span class="picture still" aria-busy={!trial.value && !trial.error}>
      {#if trial.value?.picture}<img src={trial.value.picture} alt={t.cameras.pictureOf(name)} />{:else}<small>
          {trial.error?.message ?? trial.value?.detail}
        </small>{/if}
    </span>
    <label>
      <input type="checkbox" bind:checked={candidate.chosen} />{name}<small>
        {#if trial.value?.video}{formatVideo(trial.value.video)}{:else if device.streams[0]?.width}{device.streams[0]
            .width} × {device.streams[0].height}{/if}
      </small>
    </label>
    {#if device.detail}<small>{sentence(device.detail)}</small>{/if}
  {:else}
    <div class="ask">
      {#if device.state === 'failed'}
        <p><Prose text={device.detail} /></p>
      {:else}
        <Form label={t.common.retry} primary={false} submit={retry}>
          <p class="soft">{login.username ? t.cameras.otherPassword : t.cameras.loginNeeded}</p>
          <div class="two">
            <Field label={t.common.userName} required bind:value={other.username} />
            <Field label={t.common.password} type="password" autocomplete="new-password" bind:value={other.password} />
          </div>
        </Form>
      {/if}
    </div>
    <b>{name}</b>
  {/if}
  <small class="weak">{device.model} {device.address}</small>
</li>
