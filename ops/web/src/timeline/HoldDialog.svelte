<script lang="ts">
  import Dialog from '../components/Dialog.svelte';
  import Refusal from '../components/Refusal.svelte';
  import { api, ok, sentence } from '../lib/api';
  import { clock } from '../lib/clock.svelte';
  import { fleet } from '../lib/fleet.svelte';
  import { Task } from '../lib/resource.svelte';
  import { DAY, endOfDay, formatInstant, toDay } from '../lib/time';
  import { t } from '../texts';
  import type { Coverage } from './coverage.svelte';
  import { formatRange } from './format';
  import type { TimeRange } from './range';

  let {
    coverage,
    range,
    zone,
    onclose,
  }: { coverage: Coverage; range: TimeRange; zone: string; onclose: (result?: string) => void } = $props();

  const dayAfter = (days: number) => toDay(clock.nowUs() + days * DAY, zone);
  const task = new Task();
  let day = $state(dayAfter(180));
  let reason = $state('');
  const until = $derived(endOfDay(day, zone));

  function onsubmit(event: SubmitEvent) {
    event.preventDefault();
    if (!until) return;
    const cameras = coverage.cameras.map(({ camera }) => camera);
    const body = { cameras, from_us: range.from, to_us: range.to, until_us: until, reason };
    void task.run(async () => {
      const placed = await ok(api.POST('/sites/{site}/holds', { params: { path: { site: coverage.site } }, body }));
      onclose(sentence(placed.message));
    });
  }
</script>

<Dialog title={t.timeline.holdTitle} onclose={() => onclose()}>
  <form class="stack" {onsubmit}>
    <p class="soft small">
      <b>{formatRange(range, zone)}</b>, {t.timeline.holdEffect(coverage.cameras.length, fleet.name(coverage.site))}
    </p>
    <label class="field"><span>{t.timeline.reason}</span><input required bind:value={reason} /></label>
    <label class="field">
      <span>{t.timeline.until}</span><input type="date" required min={dayAfter(0)} bind:value={day} />
    </label>
    <Refusal error={task.error} />
    <div class="row">
      <button class="btn primary" disabled={task.busy}>
        {t.timeline.keepUntil(until ? formatInstant(until, zone) : '…')}
      </button>
      <button type="button" class="btn" onclick={() => onclose()}>{t.common.cancel}</button>
    </div>
  </form>
</Dialog>
