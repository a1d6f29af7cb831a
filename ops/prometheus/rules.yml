# Alerting rules for Holdfast. They expect all nodes of one hub in a scrape job named holdfast-hub.
# docs/guide/monitoring.md explains them; `promtool test rules rules.test.yml` tests them.
groups:
  # Every node has the figures of the whole hub, so these take their max or min, never their sum.
  - name: holdfast-hub
    rules:
      # Also if the targets have vanished from service discovery, or the job has another name.
      - alert: HoldfastHubDown
        expr: absent(up{job="holdfast-hub"} == 1)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No node of the hub answers Prometheus"
      - alert: HoldfastNodeNotScraped
        expr: up{job="holdfast-hub"} == 0 and on (job) max by (job) (up{job="holdfast-hub"}) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not answer Prometheus"
      - alert: HoldfastNodeDown
        expr: min by (node) (holdfast_node_up) == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node }} is down, or cut off from another node"
      - alert: HoldfastNoMajority
        expr: max(holdfast_hub_failures_tolerated) < 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The hub has no majority, so no standby can take over"
      - alert: HoldfastMajorityAtRisk
        expr: max(holdfast_hub_failures_tolerated) == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "One more failed node stops the hub's decisions"
      - alert: HoldfastCriticalProblem
        expr: max by (kind) (holdfast_problems{severity="critical"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "holdfast status lists a problem: {{ $labels.kind }}"
      - alert: HoldfastProblem
        expr: max by (kind) (holdfast_problems{severity="warning"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "holdfast status lists a problem: {{ $labels.kind }}"
      - alert: HoldfastVaultFilling
        expr: min by (node) (holdfast_vault_left_seconds) < 7 * 86400
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "The disks of {{ $labels.node }} are full within a week"

  - name: holdfast-sites
    rules:
      # A site that is away is one alert, not one for each camera.
      - alert: HoldfastCameraNotRecorded
        expr: |
          time() - max by (site, camera) (holdfast_camera_last_recorded_timestamp_seconds) > 60
          unless on (site) max by (site) (holdfast_site_footage_arrives) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.site }}/{{ $labels.camera }} is not recorded"
      - alert: HoldfastSiteAway
        expr: max by (site) (holdfast_site_footage_arrives) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The footage of {{ $labels.site }} reaches no node"
      - alert: HoldfastBacklogGrows
        expr: max by (site) (holdfast_site_backlog_grows) == 1
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.site }} records more than arrives"
      - alert: HoldfastDrillFailed
        expr: max by (site, kind) (holdfast_drill_last_ok) == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The last {{ $labels.kind }} drill of {{ $labels.site }} failed"
      - alert: HoldfastHoldPending
        expr: max(holdfast_holds_pending) > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "A site has not confirmed a hold"

  # A hub without an object store has none of these metrics.
  - name: holdfast-store
    rules:
      - alert: HoldfastStoreNotWorking
        expr: min(holdfast_store_working) == 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The object store fails at some node, is behind, or was not initialised"
      - alert: HoldfastStoreRoomLow
        expr: min by (node) (holdfast_store_room_seconds) < 86400
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node }} could not do without the store for a day"
      - alert: HoldfastStoreObjectsLost
        expr: max(holdfast_store_lost_objects) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Objects in the store were changed or deleted"
      - alert: HoldfastStoreTaskFailing
        expr: max by (task) (holdfast_store_task_failing) == 1
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "The store's {{ $labels.task }} fails"

  # About each daemon that is scraped: hub nodes, and sites if you can reach them.
  - name: holdfast-daemons
    rules:
      - alert: HoldfastCertificateEnds
        expr: holdfast_certificate_expiry_timestamp_seconds - time() < 7 * 86400
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "A certificate known to {{ $labels.instance }} ends within a week"
      - alert: HoldfastDiskMissing
        expr: holdfast_archive_disk_in_use == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} lacks a disk"
      - alert: HoldfastDiskDamaged
        expr: increase(holdfast_scrub_bad_total[1h]) > 0 or increase(holdfast_scrub_failing_total[1h]) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has found damaged files"
      - alert: HoldfastFootageWillBeLost
        expr: holdfast_forecast_lost_bytes > 0 unless holdfast_thin_line_accepted == 1
        for: 15m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} will delete footage before the hub has it"
