<!-- @component Sends a test through one channel, and says what each node has made of it. -->
<script lang="ts">
  import Dialog from '../../components/Dialog.svelte';
  import Form from '../../components/Form.svelte';
  import Icon from '../../components/Icon.svelte';
  import { api, ok, sentence, type Schemas } from '../../lib/api';
  import { t } from '../../texts';

  interface Props {
    channel: Schemas['AlertChannel'];
    ontested: (hasReachedAnybody: boolean) => unknown;
    onclose: () => void;
  }
  let { channel, ontested, onclose }: Props = $props();

  let results = $state.raw<Schemas['ChannelResult'][]>();

  async function test() {
    results = (await ok(api.POST('/alerts/test', { params: { query: { channel: channel.id } } }))).channels;
    ontested(results.some(({ error }) => !error));
  }
</script>

<Dialog title={t.alerts.testOf(channel.channel)} {onclose}>
  {#if results}
    <div class="stack step">
      <p role="status"><b>{t.alerts.tested(results.filter(({ error }) => !error).length, results.length)}</b></p>
      <ul class="checks">
        {#each results as { node, error } (node)}
          <li class={{ no: error }}>
            <Icon name={error ? 'no' : 'check'} />
            {error ? sentence(`${t.alerts.notSentBy(node)}: ${error}`) : t.alerts.sentBy(node)}
          </li>
        {/each}
      </ul>
      <div><button class="btn" onclick={onclose} {@attach (button) => button.focus()}>{t.common.close}</button></div>
    </div>
  {:else}
    <Form label={t.alerts.test} submit={test} oncancel={onclose}><p>{t.alerts.testText}</p></Form>
  {/if}
</Dialog>
