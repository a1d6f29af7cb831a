<script lang="ts">
  import Field from '../../components/Field.svelte';
  import Loaded from '../../components/Loaded.svelte';
  import { api, ok } from '../../lib/api';
  import { Resource } from '../../lib/resource.svelte';
  import { session } from '../../lib/session.svelte';
  import { t } from '../../texts';
  import { appliedTo, describeLimits } from '../site/retention';
  import { readNumber } from '../site/settings';
  import ChangeForm from './ChangeForm.svelte';
  import { planAtHub } from './changes';

  let { site, camera }: { site: string; camera: string } = $props();

  const texts = t.cameraSettings;
  const LABELS = { days: texts.days, gb: texts.gb };
  type Key = keyof typeof LABELS;
  const KEYS = Object.keys(LABELS) as Key[];

  const list = new Resource(() => ok(api.GET('/retention')), { everyMs: 10_000 });
  let typed = $state<Partial<typeof LABELS>>({});
  const own = $derived(list.value?.rules.find((rule) => rule.site === site && rule.camera === camera));
  const changed = $derived(KEYS.filter((key) => typed[key] !== undefined && typed[key] !== String(own?.[key] ?? '')));

  function read(key: Key) {
    if (!changed.includes(key)) return own?.[key] ?? null;
    const text = typed[key]?.trim().toLowerCase();
    return text === 'unlimited' ? text : text ? readNumber(text, LABELS[key]) : null;
  }

  function plan() {
    const changes = changed.map((key) => ({
      site,
      camera,
      key: `hub_keep_${key}_max`,
      before: own?.[key]?.toString(),
      after: read(key)?.toString(),
    }));
    return planAtHub({ site, camera, days: read('days'), gb: read('gb') }, changes);
  }
</script>

<section class="stack" aria-labelledby="at-hub">
  <h2 id="at-hub">{texts.atHub}</h2>
  <Loaded of={list}>
    {#snippet children({ rules })}
      <p>{describeLimits(appliedTo(rules, site, camera))}</p>
      {#if session.may('administer')}
        <ChangeForm
          title={texts.atHub}
          isChanged={changed.length > 0}
          {plan}
          reload={list.reload}
          reset={() => (typed = {})}
        >
          <p class="small soft">{texts.emptyIsSite} {texts.atHubText}</p>
          <div class="two">
            {#each KEYS as key (key)}
              <Field
                label={LABELS[key]}
                hint={t.settings.orUnlimited}
                bind:value={() => typed[key] ?? String(own?.[key] ?? ''), (text) => (typed[key] = text)}
              />
            {/each}
          </div>
        </ChangeForm>
      {:else}<p class="small soft">{texts.atHubRights}</p>{/if}
    {/snippet}
  </Loaded>
</section>
