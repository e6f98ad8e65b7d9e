# Alerts for the figures of the admin endpoint. Each one is explained in docs/operate/monitoring.md.
groups:
  - name: hearsay
    rules:
      # A program that does not answer has no figures, so the other alerts are silent about it.
      - alert: HearsayDown
        # A target that was never scraped can't say that it is Hearsay. So its job decides, by its other targets or its name.
        expr: up == 0 and on (job) (last_over_time(hearsay_build_info[7d]) or up{job=~"(?i).*hearsay.*"})
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Prometheus can't read the metrics of {{ $labels.instance }}"
          description: "The program has ended, or Prometheus has a wrong token."
      - alert: HearsayNotReady
        expr: hearsay_ready == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is not ready"
          description: "/readyz tells why: it has not found its network, is becoming a voter, is draining, or has an expired certificate."
      - alert: HearsayMessagesLost
        # increase() does not see what a peer has lost before the first scrape since its start, however late that comes.
        expr: >-
          increase(hearsay_messages_lost_total[5m]) > 0
          or (hearsay_messages_lost_total > 0 and on (job, instance) time() - hearsay_start_time_seconds < 300)
          or (hearsay_messages_lost_total > 0 unless last_over_time(hearsay_messages_lost_total[1h] offset 5m))
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has missed messages that no peer keeps any more"
      - alert: HearsayPeersDisagree
        # The halves of an even split count the same, but fewer than Prometheus sees.
        expr: >-
          min by (job) (hearsay_directory_peers{status="alive"}) < max by (job) (hearsay_directory_peers{status="alive"})
          or min by (job) (hearsay_directory_peers{status="alive"}) < count by (job) (hearsay_directory_peers{status="alive"})
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Some peers of {{ $labels.job }} count only {{ $value }} living peers"
          description: "A part of the network may be cut off."
      - alert: HearsayConnectionsRefused
        expr: sum by (job, reason) (increase(hearsay_connections_refused_total[5m])) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} turns connections away: {{ $labels.reason }}"
          description: "A program has an old secret or none, or a stranger tries to get in."
      - alert: HearsayCertificateExpires
        expr: hearsay_certificate_expiry_time_seconds - time() < 86400
        labels: { severity: critical }
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
      - alert: HearsaySeedsMissing
        # Without seeds there is nothing to count. So a job that has had seeds within a week counts as 0.
        expr: >-
          (
            count by (job) (hearsay_build_info{kind="seed"})
            or 0 * count by (job) (last_over_time(hearsay_build_info{kind="seed"}[7d]))
          ) < 2
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Running seeds of {{ $labels.job }}: {{ $value }}"
          description: "The network goes on. Newcomers can't join when the last seed is gone."
      - alert: HearsayNeighborTooSlow
        expr: hearsay_neighbors_congested > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "A neighbor of {{ $labels.instance }} reads too slowly"
      - alert: HearsayShardsFailToOpen
        # A host that stands back tries again every five minutes at the latest, so the window is longer than that.
        expr: >-
          increase(hearsay_shard_failed_opens_total[10m]) > 0
          or (hearsay_shard_failed_opens_total > 0 unless last_over_time(hearsay_shard_failed_opens_total[1h] offset 10m))
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} fails to open shards of {{ $labels.shards }}"
          description: "Its log, or the onError of its host, has the cause."
      # The leader of a queue reports its state. Dropping the instance keeps an alert firing when the leader changes.
      # The queues and stores of a deployment share their voters and files, so each alert about those fires once for all.
      - record: hearsay:queue_unavailable
        # The last part is for a queue that no target reports any more. Unlike a deleted queue, it has vanished together
        # with its leader's process. That shows only for two minutes, so the series then keeps itself alive, for a week.
        expr: >-
          max by (job, queue) (hearsay_queue_missing_copies) > 0
          or min by (job, queue) (hearsay_queue_has_leader) == 0
          or label_replace(
            max by (job, queue) (
              (hearsay_queue_voters offset 2m unless on (job, instance) hearsay_build_info)
              or hearsay:queue_unavailable{cause="vanished"}
            ) and on (job, queue) last_over_time(hearsay_queue_voters[7d])
            unless on (job, queue) hearsay_queue_has_leader,
            "cause", "vanished", "", ""
          )
      - alert: HearsayQueueUnavailable
        expr: >-
          count by (job, cause) (hearsay:queue_unavailable)
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Queues with too few replicas to accept jobs: {{ $value }}"
          description: 'They are:{{ range query (printf "hearsay:queue_unavailable{job=%q}" $labels.job) }} {{ .Labels.queue }}{{ end }}'
      - alert: HearsayQueueVoterMissing
        # A voter that has left for good may be dropped from the list, and is then no longer counted as missing. So the
        # alert also fires for a queue that could survive a failure within the last week, and no longer can.
        expr: >-
          max by (job) (
            (
              hearsay_queue_missing_voters > 0
              or hearsay_queue_failures_tolerated == 0
                and on (job, queue) max_over_time(hearsay_queue_failures_tolerated[7d]) > 0
            )
            and hearsay_queue_needs_majority == 1
            unless on (job, queue) hearsay:queue_unavailable
          )
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "A deployment in {{ $labels.job }} has lost a voter"
          description: "hearsay doctor shows which one, and how many more failures the deployment survives."
      - alert: HearsayQueueFileFailing
        expr: >-
          max by (job, instance) (hearsay_queue_file_failing) == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot write the files of its data directory"
      - alert: HearsayQueueBacklog
        expr: >-
          max by (job, queue) (hearsay_queue_oldest_waiting_seconds) > 600
          unless max by (job, queue) (hearsay_queue_paused) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "A job in {{ $labels.queue }} has waited {{ $value | humanizeDuration }} for a worker"
      - alert: HearsayQueueAlmostFull
        # Queues that are only full together cause one alert, without the label `queue`.
        expr: >-
          max by (job, queue) (hearsay_queue_usage_ratio unless hearsay_queue_own_usage_ratio <= 0.8) > 0.8
          or max by (job) (hearsay_queue_usage_ratio and hearsay_queue_own_usage_ratio <= 0.8) > 0.8
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The {{ with $labels.queue }}queue {{ . }}{{ else }}space that the queues share{{ end }} is {{ $value | humanizePercentage }} full"
      - alert: HearsayQueueJobsFailed
        expr: max by (job, queue) (hearsay_queue_jobs{state="failed"}) > 0
        labels: { severity: warning }
        annotations:
          summary: "Failed jobs in {{ $labels.queue }}: {{ $value }}"
          description: "They are kept until you retry or remove them."
      # The rules for stores work like those for queues, and stay silent while their counterpart is active.
      - record: hearsay:store_unavailable
        expr: >-
          max by (job, store) (hearsay_store_missing_copies) > 0
          or min by (job, store) (hearsay_store_has_leader) == 0
          or label_replace(
            max by (job, store) (
              (hearsay_store_voters offset 2m unless on (job, instance) hearsay_build_info)
              or hearsay:store_unavailable{cause="vanished"}
            ) and on (job, store) last_over_time(hearsay_store_voters[7d])
            unless on (job, store) hearsay_store_has_leader,
            "cause", "vanished", "", ""
          )
      - alert: HearsayStoreUnavailable
        expr: >-
          count by (job, cause) (hearsay:store_unavailable)
          unless on (job, cause) ALERTS{alertname="HearsayQueueUnavailable"}
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Stores with too few replicas to accept writes: {{ $value }}"
          description: 'They are:{{ range query (printf "hearsay:store_unavailable{job=%q}" $labels.job) }} {{ .Labels.store }}{{ end }}'
      - alert: HearsayStoreVoterMissing
        expr: >-
          max by (job) (
            (
              hearsay_store_missing_voters > 0
              or hearsay_store_failures_tolerated == 0
                and on (job, store) max_over_time(hearsay_store_failures_tolerated[7d]) > 0
            )
            and hearsay_store_needs_majority == 1
            unless on (job, store) hearsay:store_unavailable
          )
          unless on (job) ALERTS{alertname="HearsayQueueVoterMissing"}
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "A deployment in {{ $labels.job }} has lost a voter"
          description: "hearsay doctor shows which one, and how many more failures the deployment survives."
      - alert: HearsayStoreFileFailing
        expr: >-
          max by (job, instance) (hearsay_store_file_failing) == 1
          unless on (job, instance) ALERTS{alertname="HearsayQueueFileFailing"}
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot write the files of its data directory"
      - alert: HearsayStoreAlmostFull
        expr: >-
          max by (job, store) (hearsay_store_usage_ratio unless hearsay_store_bytes / hearsay_store_max_bytes <= 0.8) > 0.8
          or max by (job) (hearsay_store_usage_ratio and hearsay_store_bytes / hearsay_store_max_bytes <= 0.8) > 0.8
            unless on (job) ALERTS{alertname="HearsayQueueAlmostFull", queue=""}
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The {{ with $labels.store }}budget of the store {{ . }}{{ else }}space that the stores share{{ end }} is {{ $value | humanizePercentage }} full"
      - alert: HearsayDispatchFailed
        # A topic's series begins with its first job, so increase() alone misses a failure before the next scrape.
        expr: >-
          sum by (job, topic) (
            (hearsay_jobs_failed_total unless last_over_time(hearsay_jobs_failed_total[1h] offset 5m))
            or increase(hearsay_jobs_failed_total[5m])
          ) > 0
        labels: { severity: warning }
        annotations:
          summary: "Jobs dispatched on {{ $labels.topic }} have failed permanently"
