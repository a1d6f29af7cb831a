<script lang="ts">
  import Copyable from '../../components/Copyable.svelte';
  import Dialog from '../../components/Dialog.svelte';
  import Field from '../../components/Field.svelte';
  import Form from '../../components/Form.svelte';
  import Prose from '../../components/Prose.svelte';
  import { api, ok, type Schemas } from '../../lib/api';
  import { clock } from '../../lib/clock.svelte';
  import { fleet } from '../../lib/fleet.svelte';
  import { DAY, formatDate } from '../../lib/time';
  import { readDays } from '../../lib/typed';
  import { t } from '../../texts';

  let { job, oncreated, onclose }: { job: Schemas['Job']; oncreated: () => unknown; onclose: () => void } = $props();

  let recipient = $state('');
  let with_password = $state(false);
  let validity = $state('7');
  const { value: days, problem } = $derived(readDays(validity));
  const hint = $derived(
    days ? t.exports.links.endsAt(formatDate(clock.tickUs + days * DAY, fleet.zone(job.site))) : undefined,
  );
  let made = $state<Schemas['CreatedCaseLink']>();

  async function submit() {
    if (!days) return;
    const body = { recipient, with_password, until_us: Math.round(clock.nowUs()) + days * DAY };
    const answer = await ok(api.POST('/exports/{id}/links', { params: { path: { id: job.id } }, body }));
    made = answer;
    oncreated();
  }
</script>

<Dialog title={t.exports.links.add} {onclose}>
  {#if made?.path}
    <div class="stack">
      <p role="status">{t.common.shownOnce} {made.password ? '' : t.exports.links.reach}</p>
      <Copyable text={made.url ?? location.origin + made.path} />
      {#if made.password}<p>{t.exports.links.password}</p>
        <Copyable text={made.password} />{/if}
      {#if made.warning}<p class="refusal" role="alert"><Prose text={made.warning} /></p>{/if}
      <button class="btn" onclick={onclose}>{t.common.close}</button>
    </div>
  {:else}
    <Form label={t.exports.links.create} disabled={!days} {submit} oncancel={onclose}>
      <div class="two case">
        <Field label={t.exports.links.recipient} autocapitalize="words" required bind:value={recipient} />
        <Field label={t.exports.links.days} {hint} {problem} required bind:value={validity} />
      </div>
      <label class="tick"><input type="checkbox" bind:checked={with_password} />{t.exports.links.withPassword}</label>
      <p class="soft small">{t.exports.links.text}</p>
    </Form>
  {/if}
</Dialog>
