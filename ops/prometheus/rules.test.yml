# Unit tests of rules.yml. A check without exp_alerts expects that the alert does not fire.
rule_files: [rules.yml]
evaluation_interval: 1m

tests:
  - name: one node stops answering, then the whole hub
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast-hub", instance="hub-1"}', values: 1x1 0x20 }
      - { series: 'up{job="holdfast-hub", instance="hub-2"}', values: 1x9 0x12 }
      - { series: 'up{job="other", instance="printer"}', values: 1x22 }
    alert_rule_test:
      - alertname: HoldfastHubDown
        eval_time: 9m
      - alertname: HoldfastNodeNotScraped
        eval_time: 9m
        exp_alerts:
          - exp_labels: { job: holdfast-hub, instance: hub-1, severity: warning }
            exp_annotations: { summary: "hub-1 does not answer Prometheus" }
      - alertname: HoldfastHubDown
        eval_time: 11m
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations: { summary: "No node of the hub answers Prometheus" }
      - alertname: HoldfastNodeNotScraped
        eval_time: 20m

  - name: the targets vanish
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast-hub", instance="hub-1"}', values: 1 1 1 stale }
    alert_rule_test:
      - alertname: HoldfastHubDown
        eval_time: 2m
      - alertname: HoldfastHubDown
        eval_time: 4m
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations: { summary: "No node of the hub answers Prometheus" }

  - name: a node that is cut off does not speak for the majority, until that is gone too
    interval: 1m
    input_series:
      - { series: 'holdfast_node_up{instance="hub-1", node="hub-3"}', values: 1x2 0x20 }
      - { series: 'holdfast_node_up{instance="hub-3", node="hub-3"}', values: 1x23 }
      - { series: 'holdfast_hub_failures_tolerated{instance="hub-1"}', values: 1x2 0x9 -1x9 }
      - { series: 'holdfast_hub_failures_tolerated{instance="hub-3"}', values: 1x2 -1x20 }
    alert_rule_test:
      - alertname: HoldfastNodeDown
        eval_time: 2m
      - alertname: HoldfastNodeDown
        eval_time: 5m
        exp_alerts:
          - exp_labels: { node: hub-3, severity: warning }
            exp_annotations: { summary: "hub-3 is down, or cut off from another node" }
      - alertname: HoldfastMajorityAtRisk
        eval_time: 2m
      - alertname: HoldfastMajorityAtRisk
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations: { summary: "One more failed node stops the hub's decisions" }
      - alertname: HoldfastNoMajority
        eval_time: 10m
      - alertname: HoldfastNoMajority
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations: { summary: "The hub has no majority, so no standby can take over" }

  - name: a camera dies, then its site
    interval: 1m
    input_series:
      - { series: 'holdfast_camera_last_recorded_timestamp_seconds{instance="hub-1", site="shop-1", camera="door"}', values: 0x20 }
      - { series: 'holdfast_camera_last_recorded_timestamp_seconds{instance="hub-2", site="shop-1", camera="door"}', values: 0x20 }
      - { series: 'holdfast_camera_last_recorded_timestamp_seconds{instance="hub-1", site="shop-1", camera="till"}', values: 0x20 }
      - { series: 'holdfast_camera_last_recorded_timestamp_seconds{instance="hub-2", site="shop-1", camera="till"}', values: 0+60x9 540x10 }
      - { series: 'holdfast_site_footage_arrives{instance="hub-1", site="shop-1"}', values: 0x20 }
      - { series: 'holdfast_site_footage_arrives{instance="hub-2", site="shop-1"}', values: 1x9 0x10 }
    alert_rule_test:
      - alertname: HoldfastCameraNotRecorded
        eval_time: 8m
        exp_alerts:
          - exp_labels: { site: shop-1, camera: door, severity: critical }
            exp_annotations: { summary: "shop-1/door is not recorded" }
      - alertname: HoldfastSiteAway
        eval_time: 8m
      - alertname: HoldfastCameraNotRecorded
        eval_time: 15m
      - alertname: HoldfastSiteAway
        eval_time: 15m
        exp_alerts:
          - exp_labels: { site: shop-1, severity: critical }
            exp_annotations: { summary: "The footage of shop-1 reaches no node" }

  - name: a problem is one alert, however many nodes list it
    interval: 1m
    input_series:
      - { series: 'holdfast_problems{instance="hub-1", kind="not_recorded", severity="critical"}', values: 2x10 }
      - { series: 'holdfast_problems{instance="hub-2", kind="not_recorded", severity="critical"}', values: 2x10 }
      - { series: 'holdfast_problems{instance="hub-1", kind="not_protected", severity="warning"}', values: 2x10 }
      - { series: 'holdfast_problems{instance="hub-1", kind="scrub_late", severity="notice"}', values: 2x10 }
    alert_rule_test:
      - alertname: HoldfastCriticalProblem
        eval_time: 6m
        exp_alerts:
          - exp_labels: { kind: not_recorded, severity: critical }
            exp_annotations: { summary: "holdfast status lists a problem: not_recorded" }
      - alertname: HoldfastProblem
        eval_time: 6m
        exp_alerts:
          - exp_labels: { kind: not_protected, severity: warning }
            exp_annotations: { summary: "holdfast status lists a problem: not_protected" }

  - name: each threshold, before and after it is crossed
    interval: 1m
    input_series:
      - { series: 'holdfast_vault_left_seconds{node="hub-1"}', values: 700000x69 600000x70 }
      - { series: 'holdfast_site_backlog_grows{site="shop-1"}', values: 0x69 1x70 }
      - { series: 'holdfast_drill_last_ok{site="shop-1", kind="recorder"}', values: 1x69 0x70 }
      - { series: 'holdfast_holds_pending', values: 0x69 1x70 }
      - { series: 'holdfast_store_working', values: 1x69 0x70 }
      - { series: 'holdfast_store_room_seconds{node="hub-1"}', values: 90000x69 80000x70 }
      - { series: 'holdfast_store_lost_objects', values: 0x69 1x70 }
      - { series: 'holdfast_store_task_failing{task="backup"}', values: 0x69 1x70 }
      - { series: 'holdfast_certificate_expiry_timestamp_seconds{instance="hub-1"}', values: 610000x69 610000x70 }
      - { series: 'holdfast_archive_disk_in_use{instance="hub-1"}', values: 1x69 0x70 }
      - { series: 'holdfast_forecast_lost_bytes{instance="shop-1"}', values: 0x69 1000x70 }
    alert_rule_test:
      - alertname: HoldfastVaultFilling
        eval_time: 65m
      - alertname: HoldfastVaultFilling
        eval_time: 135m
        exp_alerts:
          - exp_labels: { node: hub-1, severity: warning }
            exp_annotations: { summary: "The disks of hub-1 are full within a week" }
      - alertname: HoldfastBacklogGrows
        eval_time: 65m
      - alertname: HoldfastBacklogGrows
        eval_time: 135m
        exp_alerts:
          - exp_labels: { site: shop-1, severity: warning }
            exp_annotations: { summary: "shop-1 records more than arrives" }
      - alertname: HoldfastDrillFailed
        eval_time: 65m
      - alertname: HoldfastDrillFailed
        eval_time: 135m
        exp_alerts:
          - exp_labels: { site: shop-1, kind: recorder, severity: warning }
            exp_annotations: { summary: "The last recorder drill of shop-1 failed" }
      - alertname: HoldfastHoldPending
        eval_time: 65m
      - alertname: HoldfastHoldPending
        eval_time: 135m
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations: { summary: "A site has not confirmed a hold" }
      - alertname: HoldfastStoreNotWorking
        eval_time: 65m
      - alertname: HoldfastStoreNotWorking
        eval_time: 135m
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations: { summary: "The object store fails at some node, is behind, or was not initialised" }
      - alertname: HoldfastStoreRoomLow
        eval_time: 65m
      - alertname: HoldfastStoreRoomLow
        eval_time: 135m
        exp_alerts:
          - exp_labels: { node: hub-1, severity: warning }
            exp_annotations: { summary: "hub-1 could not do without the store for a day" }
      - alertname: HoldfastStoreObjectsLost
        eval_time: 65m
      - alertname: HoldfastStoreObjectsLost
        eval_time: 135m
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations: { summary: "Objects in the store were changed or deleted" }
      - alertname: HoldfastStoreTaskFailing
        eval_time: 65m
      - alertname: HoldfastStoreTaskFailing
        eval_time: 135m
        exp_alerts:
          - exp_labels: { task: backup, severity: warning }
            exp_annotations: { summary: "The store's backup fails" }
      - alertname: HoldfastCertificateEnds
        eval_time: 65m
      - alertname: HoldfastCertificateEnds
        eval_time: 135m
        exp_alerts:
          - exp_labels: { instance: hub-1, severity: warning }
            exp_annotations: { summary: "A certificate known to hub-1 ends within a week" }
      - alertname: HoldfastDiskMissing
        eval_time: 65m
      - alertname: HoldfastDiskMissing
        eval_time: 135m
        exp_alerts:
          - exp_labels: { instance: hub-1, severity: warning }
            exp_annotations: { summary: "hub-1 lacks a disk" }
      - alertname: HoldfastFootageWillBeLost
        eval_time: 65m
      - alertname: HoldfastFootageWillBeLost
        eval_time: 135m
        exp_alerts:
          - exp_labels: { instance: shop-1, severity: critical }
            exp_annotations: { summary: "shop-1 will delete footage before the hub has it" }

  - name: only new damage counts
    interval: 1m
    input_series:
      - { series: 'holdfast_scrub_bad_total{instance="hub-1"}', values: 3x9 4x80 }
      - { series: 'holdfast_scrub_failing_total{instance="hub-2"}', values: 0x9 1x80 }
    alert_rule_test:
      - alertname: HoldfastDiskDamaged
        eval_time: 9m
      - alertname: HoldfastDiskDamaged
        eval_time: 15m
        exp_alerts:
          - exp_labels: { instance: hub-1, severity: warning }
            exp_annotations: { summary: "hub-1 has found damaged files" }
          - exp_labels: { instance: hub-2, severity: warning }
            exp_annotations: { summary: "hub-2 has found damaged files" }
      - alertname: HoldfastDiskDamaged
        eval_time: 80m
