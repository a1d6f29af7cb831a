<!-- @component Follows the alarms, and sounds them where somebody is on duty. It shows nothing. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { router } from '../lib/router.svelte';
  import { session } from '../lib/session.svelte';
  import { alarmSound } from './alarm-sound.svelte';
  import { alarms, keyOfAlarm } from './alarms.svelte';

  const REMINDER_MS = 15_000;

  const isOnDuty = $derived(session.isGuard || ['/live', '/alarms'].includes(router.path));
  const site = $derived(router.path === '/live' ? router.query.get('site') : null);
  const heard = $derived(isOnDuty ? alarms.open.filter((alarm) => !site || alarm.site === site) : []);
  // An event that stands in for an alarm can't be acknowledged, so it sounds only once.
  const needsReminder = $derived(heard.some(({ id }) => id !== undefined));
  let sounded: string[] = [];

  $effect(() => alarms.follow(isOnDuty));
  $effect(() => (isOnDuty ? alarmSound.prepare() : undefined));
  $effect(() => () => (alarms.all = undefined));

  $effect(() => {
    const keys = heard.map((alarm) => `${keyOfAlarm(alarm)} ${alarm.kinds.length}`);
    if (keys.some((key) => !sounded.includes(key))) untrack(() => alarmSound.play());
    sounded = keys;
  });

  $effect(() => {
    if (!needsReminder) return;
    const timer = setInterval(() => alarmSound.play(), REMINDER_MS);
    return () => clearInterval(timer);
  });
</script>
