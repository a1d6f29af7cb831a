<script lang="ts">
  import Icon from '../components/Icon.svelte';
  import { clock } from '../lib/clock.svelte';
  import { fleet } from '../lib/fleet.svelte';
  import { href } from '../lib/links';
  import { problems } from '../lib/problems.svelte';
  import { router } from '../lib/router.svelte';
  import { session } from '../lib/session.svelte';
  import { formatTime, formatOffset } from '../lib/time';
  import { t } from '../texts';
  import Brand from './Brand.svelte';
  import Search from './Search.svelte';
  import ThemeSwitch from './ThemeSwitch.svelte';
  import UserMenu from './UserMenu.svelte';

  import { mayOpen, resolve } from './routes';

  const SECTIONS = ['sites', 'problems', 'live', 'timeline', 'search', 'drills', 'exports', 'hub'] as const;

  const current = $derived(router.path.split('/')[1].replace(/^(pairs|import|updates)?$/, 'sites'));
  // A search may name several sites.
  const site = $derived(resolve(router.path)?.params.site ?? router.query.get('site')?.split(',')[0]);
  const zone = $derived(fleet.zone(site));
</script>

<header class="top">
  <Brand />
  <nav class="nav" aria-label={t.frame.navigation}>
    {#each SECTIONS as section}
      {const path = $derived(section === 'sites' ? '/' : `/${section}`)}
      {#if mayOpen(path)}
        <a
          href={['live', 'timeline', 'search', 'exports'].includes(section) ? href(path, { site }) : path}
          aria-current={section === current ? 'page' : undefined}
        >
          <Icon name={section} />
          {section === 'sites' && !session.isHub ? t.common.site : t[section].title}
          {#if section === 'problems' && problems.causes.length}<span class="count">{problems.causes.length}</span>{/if}
        </a>
      {/if}
    {/each}
  </nav>
  <Search />
  <span class="clock" title={zone}>
    {formatTime(clock.tickUs, zone)} <small class="weak">{formatOffset(clock.tickUs, zone)}</small>
  </span>
  <div class="tools"><ThemeSwitch /><UserMenu /></div>
</header>
