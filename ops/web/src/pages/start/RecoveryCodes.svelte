<script lang="ts">
  import Copyable from '../../components/Copyable.svelte';
  import Form from '../../components/Form.svelte';
  import { session } from '../../lib/session.svelte';
  import { factorTexts } from '../accounts/texts';
  import Entrance from './Entrance.svelte';

  let { codes }: { codes: string[] } = $props();

  async function submit() {
    await session.refresh();
    session.recoveryCodes = undefined;
  }
</script>

<Entrance title={factorTexts.saveCodes} text={factorTexts.saveCodesText}>
  <div class="recovery-codes"><Copyable text={codes.join('\n')} /></div>
  <Form label={factorTexts.saved} {submit} />
</Entrance>
