<script lang="ts">
  import Choice from '../../components/Choice.svelte';
  import Field from '../../components/Field.svelte';
  import Head from '../../components/Head.svelte';
  import Loaded from '../../components/Loaded.svelte';
  import Refusal from '../../components/Refusal.svelte';
  import { api, ok, type Schemas } from '../../lib/api';
  import { Resource, Task } from '../../lib/resource.svelte';
  import { t } from '../../texts';
  import History from './History.svelte';
  import FleetChange from './FleetChange.svelte';
  import Remarks from './Remarks.svelte';

  const MIB_MAX = 32;

  /** A copy, since a browser refuses to read a file again that has been saved meanwhile. */
  let file = $state.raw<{ name: string; bytes: ArrayBuffer }>();
  const options = $state({ label: '', ignore: '', encoding: '' });
  let prune = $state(false);
  let applied = $state<number>();
  const choosing = new Task();
  const history = new Resource(() => ok(api.GET('/fleet/history')), { everyMs: 10_000 });
  const imported = new Resource(() => file && read(file.bytes));
  const isUnreadable = $derived(imported.value?.mistakes.some(({ message }) => message.includes('--encoding')));

  async function choose(input: HTMLInputElement) {
    const chosen = input.files?.[0];
    if (!chosen) return;
    file = applied = undefined;
    // A file that has been saved as UTF-8 meanwhile would be misread in the last one's encoding.
    options.encoding = '';
    try {
      if (chosen.size > MIB_MAX << 20) throw new Error(t.rollout.tooLarge(`${MIB_MAX} MiB`));
      file = { name: chosen.name, bytes: await chosen.arrayBuffer() };
    } finally {
      // Or choosing the corrected file would be no change.
      input.value = '';
    }
  }

  function read(bytes: ArrayBuffer) {
    const query = Object.fromEntries(Object.entries(options).filter(([, value]) => value));
    const headers = { 'Content-Type': 'application/octet-stream' };
    return ok(api.POST('/fleet/import', { params: { query }, headers, body: '', bodySerializer: () => bytes }));
  }

  function ondone({ revision }: Schemas['FleetPlan']) {
    [file, applied] = [undefined, revision];
    void history.reload();
  }
</script>

{#snippet option(name: keyof typeof options, label: string, hint: string, placeholder: string)}
  <Field
    {label}
    {hint}
    {placeholder}
    value={options[name]}
    onchange={(event) => (options[name] = event.currentTarget.value.trim())}
  />
{/snippet}

<main id="main" class="importing">
  <Head title={t.rollout.title} trail={[[t.sites.title, '/']]}><p>{t.rollout.text}</p></Head>
  <div class="stack">
    <div class="row wide">
      <label class={['btn', 'chooser', { primary: !file }]}>
        {t.rollout.choose}
        <input
          class="only-read"
          type="file"
          onchange={({ currentTarget }) => choosing.run(() => choose(currentTarget))}
        />
      </label>
      {#if file}<b>{file.name}</b>{:else}<span class="soft small">{t.rollout.format}</span>{/if}
    </div>
    <Refusal error={choosing.error} />
    {#if file && (isUnreadable || options.encoding)}
      <div class="encoding">
        <Choice
          label={t.rollout.encoding}
          hint={t.rollout.encodingHint}
          options={Object.entries(t.rollout.encodings)}
          bind:value={options.encoding}
        />
      </div>
    {/if}
    <details>
      <summary class="soft small">{t.rollout.options}</summary>
      <div class="fields">
        <div class="two">
          {@render option('label', t.rollout.label, t.rollout.columnsHint, 'Region, Wave')}
          {@render option('ignore', t.rollout.ignore, t.rollout.columnsHint, '')}
        </div>
        <label class="tick"><input type="checkbox" bind:checked={prune} />{t.rollout.prune}</label>
      </div>
    </details>
    {#if applied !== undefined}
      <p class="preview" role="status"><b>{t.rollout.applied(applied)}</b> <a href="/">{t.rollout.seeSteps}</a></p>
    {/if}
  </div>

  {#if file}
    <Loaded of={imported}>
      {#snippet children({ fleet, mistakes, notes, left_out })}
        {#if mistakes.length}
          <section class="stack" role="alert">
            <h2><span class="state loses">{t.rollout.mistakes(mistakes.length + left_out)}</span></h2>
            <p class="soft">{isUnreadable ? t.rollout.unchanged : t.rollout.mistakesText}</p>
            <Remarks remarks={mistakes} />
          </section>
        {/if}
        {#if notes.length}
          <section class="stack">
            <h2>{t.rollout.notes}</h2>
            <Remarks remarks={notes} {fleet} />
          </section>
        {/if}
        {#if left_out}<p class="soft">{t.common.notListed(left_out)}</p>{/if}
        {#if fleet}
          <section class="stack" aria-labelledby="plan">
            <h2 id="plan">{t.rollout.plan}</h2>
            <FleetChange
              label={t.rollout.apply}
              send={(terms) => ok(api.POST('/fleet', { body: { fleet, prune, ...terms } }))}
              {ondone}
              oncancel={() => (file = undefined)}
            />
          </section>
        {/if}
      {/snippet}
    </Loaded>
  {/if}

  <Loaded of={history}>
    {#snippet children({ revisions })}
      {#if revisions.length}<History {revisions} {ondone} />{/if}
    {/snippet}
  </Loaded>
</main>
