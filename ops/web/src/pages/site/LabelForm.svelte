<!-- @component Edits a site's labels. The label `name` is what the interface calls the site. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import Field from '../../components/Field.svelte';
  import Form from '../../components/Form.svelte';
  import Icon from '../../components/Icon.svelte';
  import { api, ok } from '../../lib/api';
  import { fleet } from '../../lib/fleet.svelte';
  import { t } from '../../texts';

  let { site, ondone }: { site: string; ondone: () => void } = $props();

  const { name: present = '', ...others } = untrack(() => fleet.get(site)?.labels ?? {});
  let name = $state(present);
  const labels = $state(Object.entries(others));

  async function submit() {
    const body = Object.fromEntries([...labels, ['name', name]].filter(([, value]) => value.trim()));
    await ok(api.PUT('/sites/{site}/labels', { params: { path: { site } }, body }));
    void fleet.reload();
    ondone();
  }
</script>

<Form label={t.common.save} {submit}>
  <Field label={t.common.name} placeholder={site} bind:value={name} />
  {#each labels as label}
    <div class="two">
      <Field label={t.accounts.label} placeholder="region" bind:value={label[0]} />
      <Field label={t.site.labelValue} placeholder="north" bind:value={label[1]} />
    </div>
  {/each}
  <div>
    <button type="button" class="btn quiet" onclick={() => labels.push(['', ''])}>
      <Icon name="plus" />{t.site.addLabel}
    </button>
  </div>
  <p class="small soft">{t.site.labelText}</p>
</Form>
