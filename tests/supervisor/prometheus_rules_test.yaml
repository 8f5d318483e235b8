# `promtool test rules`: when each rule of docs/prometheus-rules.yaml fires, and when it does not. `@FILE@` is that file.
rule_files: ["@FILE@"]
evaluation_interval: 1m
tests:
  - interval: 1m
    name: a critical alarm is passed on at once, a warning when it lasts, and both end
    input_series:
      - series: orchestrate_build_info{version="1"}
        values: 1x60
      - series: orchestrate_alarm{cluster="nas",alarm="split-brain",about="r0",severity="critical"}
        values: _x5 1x10 stale
      - series: orchestrate_alarm{cluster="nas",alarm="layer-down",about="samba on nas01",severity="warning"}
        values: _x5 1x10 stale
    alert_rule_test:
      - eval_time: 4m
        alertname: OrchestrateAlarmCritical
      - eval_time: 6m
        alertname: OrchestrateAlarmWarning
      - eval_time: 6m
        alertname: OrchestrateAlarmCritical
        exp_alerts:
          - exp_labels: {cluster: nas, alarm: split-brain, about: r0, severity: critical}
            exp_annotations:
              summary: "nas: split-brain: r0"
              description: What it means and what to type is in docs/reference/alarms.md under split-brain; what was seen, `orchestrate status` says.
      - eval_time: 10m
        alertname: OrchestrateAlarmWarning
        exp_alerts:
          - exp_labels: {cluster: nas, alarm: layer-down, about: samba on nas01, severity: warning}
            exp_annotations:
              summary: "nas: layer-down: samba on nas01"
              description: What it means and what to type is in docs/reference/alarms.md under layer-down; what was seen, `orchestrate status` says.
      - eval_time: 30m
        alertname: OrchestrateAlarmCritical
      - eval_time: 30m
        alertname: OrchestrateAlarmWarning
      - eval_time: 30m
        alertname: OrchestrateGone

  - interval: 1m
    name: nobody exports anything
    input_series:
      - series: orchestrate_build_info{version="1"}
        values: 1x5 stale
    alert_rule_test:
      - eval_time: 5m
        alertname: OrchestrateGone
      - eval_time: 10m
        alertname: OrchestrateGone
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: No supervisor answers
              description: Nothing is repaired and nobody is told. What runs goes on running. See `systemctl status orchestrate`.

  - interval: 1m
    name: one cluster that nobody watches, and one that has just begun
    input_series:
      - series: orchestrate_supervised{cluster="lab"}
        values: 0x10
      - series: orchestrate_supervised{cluster="nas"}
        values: 0 1x10
    alert_rule_test:
      - eval_time: 5m
        alertname: OrchestrateNotSupervised
        exp_alerts:
          - exp_labels: {cluster: lab, severity: warning}
            exp_annotations:
              summary: "lab: the supervisor runs, and does not watch this cluster"
              description: Its page, /readyz and its log say why.

  - interval: 1m
    name: a picture that grows old
    input_series:
      - series: orchestrate_picture_timestamp_seconds{cluster="nas"}
        values: 0+60x5 300x20
    alert_rule_test:
      - eval_time: 14m
        alertname: OrchestrateBlind
      - eval_time: 18m
        alertname: OrchestrateBlind
        exp_alerts:
          - exp_labels: {cluster: nas, severity: warning}
            exp_annotations:
              summary: "nas: the supervisor has made no new picture for 13m 0s"
              description: It runs, and it does not see. Its log says why; `orchestrate status` looks by itself.

  - interval: 1m
    name: one copy for more than an hour, and a resync that will take days
    input_series:
      - series: orchestrate_resource_state_since_timestamp_seconds{cluster="nas",name="r0"}
        values: 0x120
      - series: orchestrate_resource_state{cluster="nas",name="r0",state="Degraded"}
        values: 1x120
      - series: orchestrate_resource_state_since_timestamp_seconds{cluster="nas",name="r1"}
        values: 0x120
      - series: orchestrate_resource_state{cluster="nas",name="r1",state="DualPrimary"}
        values: 1x120
      - series: orchestrate_resync_eta_seconds{cluster="nas",name="r2"}
        values: 172800x120
    alert_rule_test:
      - eval_time: 59m
        alertname: DrbdOneCopyForLong
      - eval_time: 65m
        alertname: DrbdOneCopyForLong
        exp_alerts:
          - exp_labels: {cluster: nas, name: r0, severity: warning}
            exp_annotations:
              summary: "nas: r0 has had one copy for 1h 5m 0s"
              description: One more fault and nobody serves it. Bring the other node back.
      - eval_time: 30m
        alertname: DrbdResyncTakesLong
        exp_alerts:
          - exp_labels: {cluster: nas, name: r2, severity: notice}
            exp_annotations:
              summary: "nas: r2 will be copied for another 2d 0h 0m 0s"
              description: "Until then there is one good copy. [resource.NAME.resync] in cluster.toml says how fast it may go."

  - interval: 1m
    name: blocks that differ while nobody copies them, and while somebody does
    input_series:
      - series: drbd_peerdevice_outofsync_bytes{cluster="nas",node="nas01",name="r0",conn_name="nas02",peer_node_id="1",volume="0"}
        values: 4096x60
      - series: drbd_peerdevice_outofsync_bytes{cluster="nas",node="nas02",name="r0",conn_name="nas01",peer_node_id="0",volume="0"}
        values: 0x60
      - series: drbd_peerdevice_outofsync_bytes{cluster="nas",node="nas01",name="r1",conn_name="nas02",peer_node_id="1",volume="0"}
        values: 4096x60
      - series: orchestrate_resync_left_bytes{cluster="nas",name="r1"}
        values: 4096x60
    alert_rule_test:
      - eval_time: 14m
        alertname: DrbdOutOfSync
      - eval_time: 20m
        alertname: DrbdOutOfSync
        exp_alerts:
          - exp_labels: {cluster: nas, name: r0, severity: warning}
            exp_annotations:
              summary: "nas: 4kiB of r0 differ, and nobody copies them"
              description: See `orchestrate status`. If the two are connected, docs/emergencies/split-brain.md, `suspect`.

  - interval: 1m
    name: alerts that do not get out, a surprise, a maintenance that was forgotten
    input_series:
      - series: orchestrate_alerts_failures_total{cluster="nas"}
        values: 0+1x60
      - series: orchestrate_alerts_delivered_total{cluster="nas"}
        values: 3x60
      - series: orchestrate_surprises_total{cluster="nas"}
        values: 0x10 1x50
      - series: orchestrate_node_maintenance{cluster="nas",node="nas01"}
        values: 1x1200
      - series: orchestrate_node_maintenance{cluster="nas",node="nas02"}
        values: 0x1200
    alert_rule_test:
      - eval_time: 30m
        alertname: OrchestrateTellsNobody
        exp_alerts:
          - exp_labels: {cluster: nas, severity: warning}
            exp_annotations:
              summary: "nas: the supervisor's own alerts do not get out"
              description: Its command, webhook or mail fails; its log says how.
      - eval_time: 5m
        alertname: OrchestrateSurprised
      - eval_time: 20m
        alertname: OrchestrateSurprised
        exp_alerts:
          - exp_labels: {cluster: nas, severity: notice}
            exp_annotations:
              summary: "nas: something moved as no table says it can"
              description: The log has it as `surprise`, with what was seen. If it is no hand of yours, please report it.
      - eval_time: 17h
        alertname: NodeLeftInMaintenance
        exp_alerts:
          - exp_labels: {cluster: nas, node: nas01, severity: notice}
            exp_annotations:
              summary: "nas: nas01 has been in maintenance for long"
              description: "It is neither repaired nor alarmed about. Done? `orchestrate maintenance off nas01`."
