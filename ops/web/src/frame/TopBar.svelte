<script lang="ts">
  import Icon from '../components/Icon.svelte';
  import { alarms } from '../events/alarms.svelte';
  import { clock } from '../lib/clock.svelte';
  import { fleet } from '../lib/fleet.svelte';
  import { href } from '../lib/links';
  import { problems } from '../lib/problems.svelte';
  import { router } from '../lib/router.svelte';
  import { session } from '../lib/session.svelte';
  import { formatTime, formatOffset, isLocalZone, setPageZone } from '../lib/time';
  import { watching } from '../lib/watching.svelte';
  import { t } from '../texts';
  import Brand from './Brand.svelte';
  import Search from './Search.svelte';
  import ThemeSwitch from './ThemeSwitch.svelte';
  import UserMenu from './UserMenu.svelte';

  import { mayOpen, resolve } from './routes';
  import { sectionsOf } from './sections';

  const current = $derived(router.path.split('/')[1].replace(/^(pairs|import|updates)?$/, 'sites'));
  // A search may name several sites.
  const site = $derived(
    resolve(router.path)?.params.site ?? router.query.get('site')?.split(',')[0] ?? watching.pageSite,
  );
  const zone = $derived(fleet.zone(site));
  setPageZone(() => zone);
  const only = $derived(session.isShopkeeper ? fleet.sites?.[0].site : undefined);
  const sections = $derived(
    sectionsOf({
      may: (right) => session.maySomewhere(right),
      // With an approval, a live-only role sees recordings too.
      isLiveOnly: session.isLiveOnly && !session.user?.approval_required_for,
      isShopkeeper: session.isShopkeeper,
    }),
  );
  const counts: Record<string, number> = $derived({
    problems: problems.causes.length,
    alarms: alarms.open.length + alarms.unlisted,
  });
</script>

<header class="top">
  <Brand />
  <nav class="nav" aria-label={t.frame.navigation}>
    {#each sections as section (section)}
      {const path = $derived(section === 'sites' ? (only ? `/sites/${only}` : '/') : `/${section}`)}
      {#if mayOpen(path)}
        <a
          href={href(
            path,
            section === current ? { site: watching.queryOf(section, site).site } : watching.queryOf(section, site),
          )}
          aria-current={section === current ? 'page' : undefined}
        >
          <Icon name={section} />
          {section === 'sites' && (only || !session.isHub) ? t.common.site : t[section].title}
          {#if counts[section]}<span class="count">{counts[section]}</span>{/if}
        </a>
      {/if}
    {/each}
  </nav>
  <Search />
  <span class="clock">{formatTime(clock.tickUs, zone)}</span>
  {#if !isLocalZone(zone, clock.tickUs)}<small class="zone weak" title={zone}>
      {formatOffset(clock.tickUs, zone)}
    </small>{/if}
  <div class="tools"><ThemeSwitch /><UserMenu /></div>
</header>
