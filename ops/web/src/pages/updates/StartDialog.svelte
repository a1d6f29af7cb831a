<script lang="ts">
  import { untrack } from 'svelte';
  import Choice from '../../components/Choice.svelte';
  import Dialog from '../../components/Dialog.svelte';
  import Field from '../../components/Field.svelte';
  import Previewed from '../../components/Previewed.svelte';
  import Progress from '../../components/Progress.svelte';
  import Prose from '../../components/Prose.svelte';
  import { api, ok, type Schemas } from '../../lib/api';
  import { fleet } from '../../lib/fleet.svelte';
  import { formatBytes } from '../../lib/format';
  import { router } from '../../lib/router.svelte';
  import { t } from '../../texts';
  import { labelCounts, pairFiles, readLabel } from './choice';
  import { cause, leftOut } from './progress';
  import { upload } from './upload';

  let { onclose }: { onclose: () => void } = $props();

  const NAMED_MAX = 5;
  const texts = t.updates;
  const labels = untrack(() => labelCounts(fleet.sites ?? []));
  const scopes = Object.entries(texts.scopes).filter(([scope]) => scope !== 'label' || labels.length);

  let files = $state.raw<File[]>([]);
  let scope = $state(scopes[0][0]);
  let label = $state(labels.at(0)?.[0] ?? '');
  let site = $state(untrack(() => fleet.options.at(0)?.[0] ?? ''));
  let atOnce = $state<number | null>(5);
  let sent = $state<{ done: number; all: number }>();
  const { pairs, faults } = $derived(pairFiles(files));
  const chosen = $derived(
    scope === 'label' ? { labels: readLabel(label) } : scope === 'site' ? { sites: [site] } : { all: true },
  );
  // Closing the dialog during the upload starts nothing.
  const closed = new AbortController();
  $effect(() => () => closed.abort());

  function choose(input: HTMLInputElement) {
    const added = [...(input.files ?? [])];
    files = [...files.filter(({ name }) => !added.some((file) => file.name === name)), ...added];
    // Or choosing a corrected file would be no change.
    input.value = '';
  }

  async function send({ terms }: { terms: Omit<Schemas['NewUpdate'], 'packages'> }, dry_run: boolean) {
    const [taken, packages]: [typeof pairs, Schemas['NewPackage'][]] = [pairs, []];
    const all = taken.reduce((sum, pair) => sum + pair.package.size, 0);
    let before = 0;
    try {
      for (const pair of taken) {
        const signature = await pair.signature.text().catch(() => {
          throw new Error(texts.changed(pair.signature.name));
        });
        const show = (bytes: number) => (sent = { done: before + bytes, all });
        if (!dry_run) show(0);
        const uploaded = dry_run ? undefined : await upload(pair.package, closed.signal, show);
        packages.push({ signature, hash: uploaded?.hash });
        before += pair.package.size;
      }
      closed.signal.throwIfAborted();
      return await ok(api.POST('/updates', { params: { query: { dry_run } }, body: { ...terms, packages } }));
    } finally {
      if (!dry_run) sent = undefined;
    }
  }
</script>

<Dialog title={texts.start} {onclose}>
  <Previewed
    label={texts.begin}
    request={pairs.length
      ? {
          terms: { ...chosen, at_once: atOnce },
          files: files.map(({ name, size, lastModified }) => [name, size, lastModified]),
        }
      : undefined}
    {send}
    oncancel={onclose}
    ondone={({ id }) => router.go(`/updates/${id}`)}
  >
    <fieldset class="fields" disabled={Boolean(sent)}>
      <div class="field">
        <div>
          <label class="btn chooser">
            {texts.choose}
            <input class="only-read" type="file" multiple onchange={({ currentTarget }) => choose(currentTarget)} />
          </label>
        </div>
        <small>{texts.filesHint}</small>
        {#if files.length}
          <ul class="notices packages" aria-label={texts.files}>
            {#each files as file (file)}
              <li>
                <div>
                  {file.name} <span class="weak">{formatBytes(file.size)}</span>
                  {#if faults.has(file)}<p class="bad" role="alert">{faults.get(file)}</p>{/if}
                </div>
                <button
                  type="button"
                  class="btn quiet"
                  aria-label={t.common.removeOf(file.name)}
                  onclick={() => (files = files.filter((other) => other !== file))}
                >
                  {t.common.remove}
                </button>
              </li>
            {/each}
          </ul>
        {/if}
      </div>
      <div class="two">
        <Choice label={texts.which} options={scopes} bind:value={scope} />
        {#if scope === 'label'}
          {const options = $derived(labels.map(([one, n]) => [one, `${one} (${t.units.sites(n)})`] as const))}
          <Choice label={texts.label} {options} bind:value={label} />
        {:else if scope === 'site'}
          <Choice label={t.common.site} options={fleet.options} bind:value={site} />
        {/if}
      </div>
      {#if scope !== 'site'}
        <Field label={texts.atOnce} hint={texts.atOnceHint} type="number" min="1" max="100" bind:value={atOnce} />
      {/if}
    </fieldset>
    {#if sent}
      <div class="field">
        <Progress label={texts.uploading} {...sent} />
        <small>{texts.uploading}: {texts.bytes(formatBytes(sent.done), formatBytes(sent.all))}</small>
      </div>
    {/if}
    {#snippet details({ sites })}
      {const left = $derived(leftOut(sites, (site) => fleet.get(site)?.updates))}
      {#if left.length}
        <p><b>{texts.notTaking(left.length)}</b></p>
        <ul>
          {#each left.slice(0, NAMED_MAX) as one (one.site)}<li>
              {fleet.name(one.site)}: <Prose text={cause(one)} />
            </li>{/each}
        </ul>
        {#if left.length > NAMED_MAX}<p>{t.common.notListed(left.length - NAMED_MAX)}</p>{/if}
      {/if}
    {/snippet}
  </Previewed>
</Dialog>
