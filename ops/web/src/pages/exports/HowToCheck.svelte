<script lang="ts">
  import Copyable from '../../components/Copyable.svelte';
  import Icon from '../../components/Icon.svelte';
  import Loaded from '../../components/Loaded.svelte';
  import { api, API, ok, type Schemas } from '../../lib/api';
  import { Resource } from '../../lib/resource.svelte';
  import { session } from '../../lib/session.svelte';
  import { t } from '../../texts';
  import { verdictOf } from './cases';

  let { job }: { job: Schemas['Job'] } = $props();

  const verdict = $derived(verdictOf(job));
  const authorities = $derived(job.authorities ?? []);
  const isSigned = $derived(authorities.length > 0);
  const command = $derived(
    [
      job.masking ? 'holdfast verify --masked' : 'holdfast verify',
      job.files[0].name,
      ...authorities.map((one) => `--fingerprint ${one}`),
    ].join(' '),
  );
  const proofs = $derived(
    job.masking
      ? t.masking.proofs
      : verdict === 'verified'
        ? [t.exports.signed, ...t.exports.intact]
        : t.exports.intact,
  );
  // Asked beforehand, because a browser doesn't show why a download was refused.
  const authorityFile = new Resource(() => (isSigned && session.isHub ? ok(api.GET('/ca')) : undefined));
</script>

<div class="split checking">
  <section>
    <h2>{t.exports.check}</h2>
    <p class="soft small note">{t.exports.checkText}</p>
    <details class="more">
      <summary>{t.common.details}</summary>
      <ol class="steps-list">
        <li><div>{t.exports.stepFiles}</div></li>
        {#if isSigned}
          <li>
            <div>
              {t.exports.stepFingerprint}{#each authorities as text, index (index)}<Copyable {text} />{/each}
            </div>
          </li>
        {/if}
        <li>
          <div>
            {#if session.isShopkeeper}{t.exports.stepBrowser}{:else}{isSigned
                ? t.exports.stepOpen
                : t.exports.stepOpenUnsigned}<Copyable text={command} />{/if}
          </div>
        </li>
        {#if isSigned && session.isHub}
          <li>
            <div>
              {t.exports.stepAuthority}
              <Loaded of={authorityFile}>
                <div>
                  <a class="btn" href="{API}/ca.pem" download><Icon name="download" />{t.exports.download} ca.pem</a>
                </div>
              </Loaded>
            </div>
          </li>
        {:else if isSigned}<li><div>{t.exports.stepAuthorityAtHub}</div></li>{/if}
        {#if verdict === 'unsigned' && !job.masking}<li><div>{t.exports.stepCompare}</div></li>{/if}
      </ol>
    </details>
  </section>
  <section class="panel">
    <div class="stack">
      <h2>{t.exports.proves}</h2>
      <ul class="checks">
        {#if verdict === 'failed'}
          <li class="no"><Icon name="no" />{t.exports.provesNothing}</li>
        {:else}
          {#each proofs as [claim, reason] (claim)}<li><Icon name="check" /><b>{claim}</b> {reason}</li>{/each}
        {/if}
      </ul>
    </div>
    <div class="stack">
      <h3>{t.exports.provesNot}</h3>
      <p class="small soft">
        {job.masking ? t.masking.limits : t.exports.limitsOf[verdict]}
        {t.exports.limits}
      </p>
    </div>
  </section>
</div>
