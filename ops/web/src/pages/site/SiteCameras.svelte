<script lang="ts">
  import Bar from '../../components/Bar.svelte';
  import BarKey from '../../components/BarKey.svelte';
  import Hours from '../../components/Hours.svelte';
  import Loaded from '../../components/Loaded.svelte';
  import Prose from '../../components/Prose.svelte';
  import Still from '../../components/Still.svelte';
  import StandbyModules from '../../events/StandbyModules.svelte';
  import { type Schemas } from '../../lib/api';
  import { clock } from '../../lib/clock.svelte';
  import { fleet } from '../../lib/fleet.svelte';
  import { href } from '../../lib/links';
  import { RecentFootage } from '../../lib/recent.svelte';
  import { session } from '../../lib/session.svelte';
  import { formatRecent } from '../../lib/time';
  import Card from '../../sources/Card.svelte';
  import { t } from '../../texts';
  import Multicast from '../watch/Multicast.svelte';
  import Detectors from './Detectors.svelte';
  import StreamFindings from './StreamFindings.svelte';

  let { site, why }: { site: string; why?: Schemas['SiteExplanation'] } = $props();
  const recent = new RecentFootage(() => site);

  /** A hub knows who records a camera. A site knows only its own streams. */
  function describe({
    camera,
    state,
    streams,
  }: Schemas['Camera']): [shape: string, word: string, detail?: string | null] {
    if (!session.isHub && state === 'not_scheduled') return ['plain', t.site.notScheduled, streams[0]?.detail];
    if (!session.isHub)
      return state === 'recording' ? ['plain', t.states.recording] : ['loses', t.site.notRecorded, streams[0]?.detail];
    const now = why?.recording.cameras.find(({ id }) => id === camera);
    if (why && !now) return ['plain', t.site.notConfigured];
    if (now?.cause === 'not_scheduled') return ['plain', t.site.notScheduled, now.detail];
    if (now?.recorded_now)
      return now.by === 'standby' ? ['standby', t.states.on_standby] : ['plain', t.states.recording];
    return now?.recorded_now === false
      ? ['loses', t.site.notRecorded, now.detail]
      : ['unknown', t.states.unknown, now?.detail];
  }
</script>

<section class="stack">
  <div class="row">
    <h2>{t.units.cameras(fleet.get(site)?.cameras.total ?? 0)}</h2>
    {#if session.may('administer', site)}<a class="far small" href="/sites/{site}/cameras">
        {t.site.manageCameras}
      </a>{/if}
  </div>
  <Loaded of={recent}>
    {#snippet children({ cameras, bars, fromUs, toUs })}
      {#if cameras.length}
        <table class="list cameras">
          <thead>
            <tr>
              <td class="c-pic"></td><th class="c-name">{t.common.camera}</th><th>
                <Hours lengthUs={toUs - fromUs} />
              </th>
              {#if session.isHub}<th class="c-ready">{t.sites.standby}</th>{/if}
            </tr>
          </thead>
          <tbody>
            {#each cameras as info (info.camera)}
              {const { camera, name } = $derived(info)}
              {const [shape, word, detail] = $derived(describe(info))}
              {const standby = $derived(why?.standby_cameras[`${site}/${camera}`])}
              <tr class="goes">
                <td><Still {site} {camera} standby={shape === 'standby'} /></td>
                <td>
                  <a class="name" href={href('/timeline', { site, camera })}>{name || camera}</a>
                  <!-- The heading already says what is true of the whole site. -->
                  <p class={{ 'only-read': word === t.states[fleet.get(site)?.state ?? 'unknown'] }}>
                    <span class="state {shape}">{word}</span>
                  </p>
                  <small>{detail}</small>
                  <StreamFindings {site} camera={info} />
                  <Card camera={info} />
                  <Detectors camera={info} />
                  <a class="aside" href="/sites/{site}/cameras/{camera}" aria-label={t.rtsp.linkOf(name || camera)}>
                    {t.rtsp.link}
                  </a>
                  {#if session.may('administer', site) && word !== t.site.notConfigured}
                    <a
                      class="aside"
                      href="/sites/{site}/cameras/{camera}/settings"
                      aria-label={t.cameraSettings.linkOf(name || camera)}
                    >
                      {t.cameraSettings.link}
                    </a>
                  {/if}
                </td>
                <td class="day"><Bar spans={bars.get(camera)} {fromUs} {toUs} /></td>
                {#if session.isHub}
                  <td class={{ bad: standby?.needs_attention }} data-label={t.sites.standby}>
                    {#if shape === 'standby'}{t.states.recording}{:else if standby?.needs_attention}<Prose
                        text={standby.description}
                      />{:else if standby}{standby.description.replace(/^./, (first) => first.toUpperCase())}{:else}{t
                        .common.unknown}{/if}
                    {#if shape !== 'standby' && standby?.tried_us}<p>
                        <small>
                          {t.site.lastTried(formatRecent(standby.tried_us, clock.tickUs, fleet.zone(site)))}
                        </small>
                      </p>{/if}
                    <StandbyModules modules={standby?.modules} />
                  </td>
                {/if}
              </tr>
            {/each}
          </tbody>
        </table>
        <BarKey spans={[...bars.values()].flat()} />
      {:else}<p class="soft">{t.site.noCameras}</p>{/if}
    {/snippet}
  </Loaded>
</section>
<Multicast cameras={recent.value?.cameras ?? []} />
