<script lang="ts">
  import Dialog from '../../components/Dialog.svelte';
  import Form from '../../components/Form.svelte';
  import Loaded from '../../components/Loaded.svelte';
  import { api, ok } from '../../lib/api';
  import { Resource } from '../../lib/resource.svelte';
  import { t } from '../../texts';
  import Enrolment from './Enrolment.svelte';
  import { factorTexts } from './texts';

  let { onclose }: { onclose: () => void } = $props();
  const own = new Resource(() => ok(api.GET('/session/identity')));
  let replaces = $state(false);
</script>

<Dialog title={factorTexts.title} {onclose}>
  <Loaded of={own}>
    {#snippet children({ has_password, second_factor })}
      {#if !has_password}
        <p class="soft">{factorTexts.atProvider}</p>
        <div class="row"><button class="btn" onclick={onclose}>{t.common.cancel}</button></div>
      {:else if second_factor && !replaces}
        <Form
          label={factorTexts.replace}
          primary={false}
          submit={() => Promise.resolve((replaces = true))}
          oncancel={onclose}
        >
          <p>{factorTexts.isOn(second_factor.recovery_codes_left)}</p>
          <p class="soft">{second_factor.only_recovery_codes ? factorTexts.restored : factorTexts.replaceText}</p>
        </Form>
      {:else}
        <Enrolment {replaces} oncancel={onclose} />
      {/if}
    {/snippet}
  </Loaded>
</Dialog>
