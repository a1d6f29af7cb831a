<script lang="ts">
  import { Task } from '../lib/resource.svelte';
  import { t } from '../texts';
  import Icon from './Icon.svelte';
  import Refusal from './Refusal.svelte';

  let { text }: { text: string } = $props();
  let copied = $state<string>();
  const copying = new Task();

  async function copy() {
    await navigator.clipboard.writeText(text);
    copied = text;
  }
</script>

<div class="command">
  <code>{text}</code>
  <button type="button" class="btn quiet" onclick={() => copying.run(copy)}>
    <Icon name={copied === text ? 'check' : 'copy'} />{copied === text ? t.common.copied : t.common.copy}
  </button>
</div>
<Refusal error={copying.error} />
