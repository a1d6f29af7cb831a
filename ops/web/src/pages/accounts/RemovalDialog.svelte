<!-- @component Removes an account or a token, and with a tick also the tokens and links that it has made. -->
<script lang="ts">
  import Dialog from '../../components/Dialog.svelte';
  import Form from '../../components/Form.svelte';
  import Loaded from '../../components/Loaded.svelte';
  import { api, ok, type Schemas } from '../../lib/api';
  import { Resource } from '../../lib/resource.svelte';
  import { t } from '../../texts';
  import { removalTexts } from './texts';

  let { kind, name, onclose }: { kind: 'user' | 'token'; name: string; onclose: () => void } = $props();
  let all = $state(false);

  function remove(query: { all?: boolean; dry_run?: boolean }): Promise<{ made?: Schemas['Made'] }> {
    return kind === 'user'
      ? ok(api.DELETE('/users/{user}', { params: { path: { user: name }, query } }))
      : ok(api.DELETE('/tokens/{name}', { params: { path: { name }, query } }));
  }
  const preview = new Resource(() => remove({ dry_run: true }));

  const describe = ({ tokens, links, join_tokens, admin_link }: Schemas['Made']) => [
    ...tokens.map((token) => removalTexts.token(token.name, token.by)),
    ...links.map((link) => removalTexts.link(link.case, link.recipient, link.by)),
    ...(join_tokens.length ? [removalTexts.joinTokens(join_tokens)] : []),
    ...(admin_link ? [removalTexts.adminLink] : []),
  ];
</script>

<Dialog title={t.common.removeOf(name)} {onclose}>
  <Form
    label={t.common.remove}
    disabled={!preview.value}
    submit={() => remove({ all }).then(onclose)}
    oncancel={onclose}
  >
    <p>{kind === 'user' ? t.accounts.removeText : t.accounts.removeTokenText}</p>
    <Loaded of={preview}>
      {#snippet children({ made })}
        {const lines = $derived(made ? describe(made) : [])}
        {#if lines.length}
          <div>
            <p>{removalTexts.made}</p>
            <ul class="notices step">
              {#each lines as line, index (index)}<li>{line}</li>{/each}
            </ul>
          </div>
          <div>
            <label class="tick"><input type="checkbox" bind:checked={all} />{removalTexts.endAll}</label>
            <p class="small soft">{removalTexts.stay}</p>
          </div>
        {/if}
      {/snippet}
    </Loaded>
  </Form>
</Dialog>
