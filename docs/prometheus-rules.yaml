# Alert rules for Prometheus on what `orchestrate supervise` exports (metrics.md). Copy it into rule_files, change what you like.
#
# `orchestrate-alarms` passes the supervisor's own alarms on: what each means is in alarms.md.
# `orchestrate-watchdog` is about what a supervisor cannot say itself: that it is gone, blind, or talks to nobody.
# `orchestrate-states` is about what is no fault yet and becomes one when it lasts.
groups:
  - name: orchestrate-watchdog
    rules:
      - alert: OrchestrateGone
        expr: absent(orchestrate_build_info)
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: No supervisor answers
          description: Nothing is repaired and nobody is told. What runs goes on running. See `systemctl status orchestrate`.
      - alert: OrchestrateNotSupervised
        expr: orchestrate_supervised == 0 unless orchestrate_standing_by == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.cluster }}: the supervisor runs, and does not watch this cluster"
          description: Its page, /readyz and its log say why.
      - alert: OrchestrateBlind
        expr: time() - orchestrate_picture_timestamp_seconds > 660
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.cluster }}: the supervisor has made no new picture for {{ $value | humanizeDuration }}"
          description: It runs, and it does not see. Its log says why; `orchestrate status` looks by itself.
      - alert: OrchestrateTellsNobody
        expr: increase(orchestrate_alerts_failures_total[15m]) > 3 and increase(orchestrate_alerts_delivered_total[15m]) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.cluster }}: the supervisor's own alerts do not get out"
          description: Its command, webhook or mail fails; its log says how.
      - alert: OrchestrateSurprised
        expr: increase(orchestrate_surprises_total[1h]) > 0
        labels:
          severity: notice
        annotations:
          summary: "{{ $labels.cluster }}: something moved as no table says it can"
          description: The log has it as `surprise`, with what was seen. If it is no hand of yours, please report it.

  - name: orchestrate-alarms
    rules:
      - alert: OrchestrateAlarmCritical
        expr: orchestrate_alarm{severity="critical"} == 1
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.cluster }}: {{ $labels.alarm }}: {{ $labels.about }}"
          description: What it means and what to type is in docs/reference/alarms.md under {{ $labels.alarm }}; what was seen, `orchestrate status` says.
      - alert: OrchestrateAlarmWarning
        expr: orchestrate_alarm{severity="warning"} == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.cluster }}: {{ $labels.alarm }}: {{ $labels.about }}"
          description: What it means and what to type is in docs/reference/alarms.md under {{ $labels.alarm }}; what was seen, `orchestrate status` says.

  - name: orchestrate-states
    rules:
      - alert: DrbdOneCopyForLong
        expr: time() - orchestrate_resource_state_since_timestamp_seconds > 3600 and on (cluster, name) orchestrate_resource_state{state="Degraded"} == 1
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.cluster }}: {{ $labels.name }} has had one copy for {{ $value | humanizeDuration }}"
          description: One more fault and nobody serves it. Bring the other node back.
      - alert: DrbdResyncTakesLong
        expr: orchestrate_resync_eta_seconds > 86400
        for: 15m
        labels:
          severity: notice
        annotations:
          summary: "{{ $labels.cluster }}: {{ $labels.name }} will be copied for another {{ $value | humanizeDuration }}"
          description: "Until then there is one good copy. [resource.NAME.resync] in cluster.toml says how fast it may go."
      - alert: DrbdOutOfSync
        expr: max by (cluster, name) (drbd_peerdevice_outofsync_bytes) > 0 unless on (cluster, name) orchestrate_resync_left_bytes
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.cluster }}: {{ $value | humanize1024 }}B of {{ $labels.name }} differ, and nobody copies them"
          description: See `orchestrate status`. If the two are connected, docs/emergencies/split-brain.md, `suspect`.
      - alert: NodeLeftInMaintenance
        expr: orchestrate_node_maintenance == 1
        for: 8h
        labels:
          severity: notice
        annotations:
          summary: "{{ $labels.cluster }}: {{ $labels.node }} has been in maintenance for long"
          description: "It is neither repaired nor alarmed about. Done? `orchestrate maintenance off {{ $labels.node }}`."
