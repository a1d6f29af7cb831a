<script lang="ts">
  import Confirm from '../../components/Confirm.svelte';
  import Head from '../../components/Head.svelte';
  import Loaded from '../../components/Loaded.svelte';
  import Prose from '../../components/Prose.svelte';
  import { api, ok } from '../../lib/api';
  import { cameraNames } from '../../lib/camera-names.svelte';
  import { fleet } from '../../lib/fleet.svelte';
  import { href } from '../../lib/links';
  import { Resource } from '../../lib/resource.svelte';
  import { session } from '../../lib/session.svelte';
  import { formatInstant, formatLength, formatRange, SECOND } from '../../lib/time';
  import { t } from '../../texts';
  import AskDialog from './AskDialog.svelte';

  const texts = t.approvals;
  const list = new Resource(() => ok(api.GET('/approvals')), { everyMs: 3000 });
  let asks = $state(false);

  const approve = (id: string) =>
    ok(api.POST('/approvals/{id}/approve', { params: { path: { id } } })).then(list.reload);
  const end = (id: string) => ok(api.DELETE('/approvals/{id}', { params: { path: { id } } })).then(list.reload);
</script>

<main id="main">
  <Loaded of={list}>
    {#snippet children({ required_for, approvers, approvals })}
      <Head title={texts.title}>
        <p>{texts.required[required_for]} {texts.approvers(approvers.map(({ user }) => user))}</p>
        {#each approvers as { user, obstacle } (user)}{#if obstacle}<p class="small">
              <Prose text={obstacle} />
            </p>{/if}{/each}
        {#snippet buttons()}{#if session.maySomewhere('watch')}<button
              class="btn primary"
              onclick={() => (asks = true)}
            >
              {texts.ask}
            </button>{/if}{/snippet}
      </Head>
      <table class="list">
        <thead><tr><th>{t.common.who}</th><th>{texts.footage}</th><th>{texts.state}</th><td></td></tr></thead>
        <tbody>
          {#each approvals as { id, user, request, approved_by, ends_us, may_approve, may_end, keeps_footage } (id)}
            {const { site, cameras, from_us, to_us } = $derived(request)}
            <tr>
              <td><b>{user}</b><small class="typed">{request.reason}</small></td>
              <td>
                {fleet.name(site)}: {cameras.map((camera) => cameraNames.of(site, camera)).join(', ')}
                <small>{formatRange(from_us, to_us, fleet.zone(site))}</small>
                {#if request.export}<small>{texts.withExport}</small>{/if}
              </td>
              <td>
                {approved_by
                  ? texts.approved(approved_by, formatInstant(ends_us, fleet.zone(site)))
                  : texts.waits(formatLength(request.lasts_s * SECOND))}
                <small>{keeps_footage ? texts.kept : texts.notKept}</small>
              </td>
              <td class="buttons">
                {#if approved_by && user === session.user?.name}<a
                    class="btn"
                    href={href('/timeline', { site, camera: cameras[0], at: from_us })}
                  >
                    {t.timeline.title}
                  </a>{/if}
                {#if may_approve}<Confirm
                    label={texts.approve}
                    title={texts.approveOf(user)}
                    text={texts.approveText}
                    run={() => approve(id)}
                  />{/if}
                {#if may_end}<Confirm
                    label={texts.end}
                    title={texts.endOf(user)}
                    text={texts.endText}
                    run={() => end(id)}
                  />{/if}
              </td>
            </tr>
          {:else}<tr><td class="soft" colspan="4">{texts.none}</td></tr>{/each}
        </tbody>
      </table>
    {/snippet}
  </Loaded>
</main>
{#if asks}<AskDialog onclose={() => (asks = false)} ondone={list.reload} />{/if}
