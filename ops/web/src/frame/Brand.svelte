<a class="brand" href="/">
  <svg viewBox="0 0 26 16" fill="none" stroke="currentColor" stroke-width="3" aria-hidden="true">
    <path d="M0 8h5M21 8h5" />
    <rect x="6.5" y="1.5" width="13" height="13" rx="2" />
  </svg>
  Holdfast
</a>
