# Holdfast's alert rules for Prometheus; see docs/integrate.md#prometheus. The name of the scrape job must begin with
# `holdfast`.
#
# A failover or a planned move is over before any of them fires. `critical`: clients notice it, or would after one more failure.
# `warning`: can wait for working hours.
groups:
  - name: holdfast
    rules:
      - alert: HoldfastCoordinatorDown
        # without a target there is no `up` at all
        expr: up{job=~"holdfast.*"} == 0 or absent(up{job=~"holdfast.*"})
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: >-
            Prometheus gets no answer from Holdfast's coordinator{{ with $labels.instance }} at {{ . }}{{ end }}
          description: >-
            Groups keep running, but while the coordinator is down nothing fails over. On its machine: systemctl status
            holdfast-coordinator. If it runs, Prometheus cannot reach it, its token has expired, or no job name begins
            with holdfast: the page of targets in Prometheus says which.
          runbook_url: /usr/share/doc/holdfast/docs/coordinator.md#during-an-outage

      - alert: HoldfastClusterUnknown
        expr: holdfast_cluster_up == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.cluster }}: the coordinator has no current status of this cluster"
          description: >-
            No other alert can fire for it, and it may be unable to fail over. holdfast status --all shows the cause.
          runbook_url: >-
            http{{ if match ":443$" $labels.instance }}s{{ end }}://{{ $labels.instance }}/#/{{ $labels.cluster }}

      - alert: HoldfastGroupNotServed
        # No `for`, so a failed scrape neither resolves nor delays the alert. A moving or starting group gets 5 minutes.
        expr: >-
          last_over_time(holdfast_group_unserved_seconds[5m]) > 60
          unless on (cluster, group) (
          last_over_time(holdfast_group_unserved_seconds[5m]) < 300
          and on (cluster, group) last_over_time(holdfast_group_state{state=~"starting|stopping|moving"}[5m]) == 1)
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.cluster }}: {{ $labels.group }} has not been served for {{ humanizeDuration $value }}"
          description: "holdfast why {{ $labels.group }} says why, and what to do."
          runbook_url: >-
            http{{ if match ":443$" $labels.instance }}s{{ end }}://{{ $labels.instance
            }}/#/{{ $labels.cluster }}/groups/{{ $labels.group }}

      - alert: HoldfastGroupNeverServed
        # the cases that the rule above omits: the group has never run, or its state is unknown
        expr: holdfast_group_served == 0 and on (cluster, group) holdfast_group_unserved_seconds == 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.cluster }}: {{ $labels.group }} has not run yet, or its node does not report"
          description: "holdfast why {{ $labels.group }} says what it waits for."
          runbook_url: >-
            http{{ if match ":443$" $labels.instance }}s{{ end }}://{{ $labels.instance
            }}/#/{{ $labels.cluster }}/groups/{{ $labels.group }}

      - alert: HoldfastGroupKeepsFailing
        expr: changes(holdfast_group_last_outage_end_timestamp_seconds[1h]) >= 3
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.cluster }}: {{ $labels.group }} was down {{ $value }} times within an hour"
          description: >-
            Each time it came back, so no other alert lasts. holdfast incident list shows them, holdfast incident show
            last shows the cause.
          runbook_url: >-
            http{{ if match ":443$" $labels.instance }}s{{ end }}://{{ $labels.instance
            }}/#/{{ $labels.cluster }}/incidents

      - alert: HoldfastNoTakeover
        # not while a node of the group is drained, in maintenance, or yet to join: HoldfastNodeAside
        expr: >-
          holdfast_status_notes{kind=~"no-takeover|outage"} > 0
          unless on (cluster, subject) label_replace(holdfast_group_aside_info, "subject", "$1", "group", "(.*)")
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.cluster }}: {{ $labels.subject }} is served, and {{ if eq $labels.kind "outage" }}an outage of the
            coordinator would stop it{{ else }}no other node could take it over{{ end }}
          description: "The next failure is an outage. holdfast why {{ $labels.subject }} shows the blocker."
          runbook_url: >-
            http{{ if match ":443$" $labels.instance }}s{{ end }}://{{ $labels.instance
            }}/#/{{ $labels.cluster }}/groups/{{ $labels.subject }}

      - alert: HoldfastNodeLost
        expr: >-
          holdfast_status_notes{kind="lost"} > 0
          unless on (cluster, subject) label_replace(holdfast_group_aside_info, "subject", "$1", "node", "(.*)")
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.cluster }}: no contact with the node {{ $labels.subject }}"
          description: >-
            Is the machine on? Then holdfast status, on {{ $labels.subject }}, says whether it reaches the coordinator. For
            planned work: holdfast node drain {{ $labels.subject }}.
          runbook_url: >-
            http{{ if match ":443$" $labels.instance }}s{{ end }}://{{ $labels.instance }}/#/{{ $labels.cluster }}

      - alert: HoldfastNodeAside
        # a maintenance ends by itself
        expr: group by (instance, cluster, node, reason) (holdfast_group_aside_info{reason!="maintenance"})
        for: 1d
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.cluster }}: {{ $labels.node }} has taken nothing over for a day: {{ if eq $labels.reason "standby"
            }}it is drained{{ else }}it has yet to join, or its agent to start{{ end }}
          description: >-
            Forgotten? holdfast node ready {{ $labels.node }} ends a drain. If the node is no longer wanted, take it out of
            the document.
          runbook_url: >-
            http{{ if match ":443$" $labels.instance }}s{{ end }}://{{ $labels.instance }}/#/{{ $labels.cluster }}

      - alert: HoldfastWebhookFails
        expr: holdfast_webhook_active == 0 or holdfast_webhook_last_attempt_ok == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.cluster }}: the webhook {{ $labels.webhook }} does not deliver, so it notifies nobody"
          description: >-
            holdfast webhook deliveries {{ $labels.webhook }} shows what the receiver answers. If it was disabled:
            holdfast webhook enable {{ $labels.webhook }}.
          runbook_url: >-
            http{{ if match ":443$" $labels.instance }}s{{ end }}://{{ $labels.instance }}/#/{{ $labels.cluster }}/alerts

      - alert: HoldfastTokenEnds
        expr: holdfast_token_end_timestamp_seconds - time() < 7 * 86400
        labels:
          severity: warning
        annotations:
          summary: "{{ or $labels.cluster `all clusters` }}: the token {{ $labels.token }}, which Prometheus uses, expires in {{ humanizeDuration $value }}"
          description: >-
            Then the coordinator looks as if it were down. holdfast token revoke {{ $labels.token }}, holdfast token
            create {{ $labels.token }}, and write the new one to the credentials_file of the job.{{ if not
            $labels.cluster }} Add --overview to both commands.{{ end }}
          runbook_url: >-
            http{{ if match ":443$" $labels.instance }}s{{ end }}://{{ $labels.instance
            }}/#/{{ with $labels.cluster }}{{ . }}/access{{ end }}

      - alert: HoldfastWarning
        # the excluded kinds have a rule above, are transient, or were requested by an operator
        expr: >-
          holdfast_status_notes{kind!~"down|halted|unheard|silent|starting|stopping|moving|no-takeover|outage|lost|not-joined|not-started|paused|maintenance"}
          > 0 unless on (cluster, subject) label_replace(holdfast_group_aside_info, "subject", "$1", "node", "(.*)")
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.cluster }}: holdfast status warns{{ with $labels.subject }} of {{ . }}{{ end }} ({{ $labels.kind }})"
          description: holdfast status shows the warning and the command that fixes it.
          runbook_url: >-
            http{{ if match ":443$" $labels.instance }}s{{ end }}://{{ $labels.instance }}/#/{{ $labels.cluster }}
