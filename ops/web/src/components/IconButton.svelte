<script lang="ts">
  import Icon from './Icon.svelte';

  interface Props {
    icon: string;
    label: string;
    kind?: string;
    pressed?: boolean;
    onclick: () => unknown;
  }
  let { icon, label, kind = '', pressed, onclick }: Props = $props();
</script>

<button class="btn only {kind}" aria-label={label} title={label} aria-pressed={pressed} {onclick}>
  <Icon name={icon} />
</button>
