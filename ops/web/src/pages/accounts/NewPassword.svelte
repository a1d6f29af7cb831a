<script lang="ts">
  import Field from '../../components/Field.svelte';
  import { t } from '../../texts';

  /** With `ifEmpty`, which says what happens then, the password is optional. */
  let { label, ifEmpty = '', value = $bindable() }: { label: string; ifEmpty?: string; value: string } = $props();
</script>

<Field
  {label}
  hint="{t.accounts.passwordHint} {ifEmpty}"
  type="password"
  autocomplete="new-password"
  minlength={10}
  required={!ifEmpty}
  bind:value
/>
