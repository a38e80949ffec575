# Alert rules for shoal. Load them with rule_files in prometheus.yml. The thresholds suit most clusters, and
# docs/monitoring.md describes the metrics.
groups:
  - name: shoal
    rules:
      - alert: ShoalDown
        expr: up{job="shoal"} == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: "Prometheus has not reached it for a minute. The job in prometheus.yml must be called shoal."

      - alert: ShoalNotHealthy
        expr: shoal_healthy == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} refuses clients"
          description: "It has been starting, draining or leaving for five minutes, or its streams have failed. /healthz shows the reason."

      - alert: ShoalPeersMissing
        expr: |
          (shoal_peers * on (instance, job) group_left (cluster) shoal_info)
            < on (cluster) group_left () (count by (cluster) (shoal_info) - 1)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has no route to some servers of its cluster"
          description: "It has only {{ $value }} peers. Its clients cannot reach the clients of the missing servers; see /clusterz."

      - alert: ShoalDegradedPairs
        expr: max without (instance) (shoal_degraded_pairs) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} pairs of servers are alive but have no route"
          description: "Their clients cannot reach each other. shoal members lists the pairs, and /clusterz shows when the problem began."

      - alert: ShoalRouteNotSynchronized
        expr: shoal_route_synchronized == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has not received all subscriptions of {{ $labels.peer }}"
          description: "Messages for that peer's clients may be lost. Synchronization takes at most a second, so the route is stuck."

      - alert: ShoalFault
        expr: increase(shoal_connection_panics_total[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has closed connections because of a bug in shoal"
          description: "Other connections are not affected. Please report the bug with the stack trace from the log."

      - alert: ShoalMemberFailed
        expr: max without (instance) (shoal_member_liveness{liveness="failed"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.member }} has failed"
          description: "It has crashed, hangs, or is unreachable. It is forgotten after six hours, or after a day with the wan profile."

      - alert: ShoalGossipStuck
        expr: shoal_gossip_stuck == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Gossip has stopped working on {{ $labels.instance }}"
          description: "Restart the server. It no longer sees members join or leave."

      - alert: ShoalOverloaded
        expr: shoal_gossip_health_score > 3
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is too slow to answer probes in time"
          description: "Its health score is {{ $value }} of 7. It lacks CPU time, or its network loses packets."

      - alert: ShoalSlowConsumers
        expr: increase(shoal_slow_consumers_total{kind="client"}[10m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has disconnected slow consumers"
          description: "These clients have lost messages. /connz?state=closed&sort=stop&auth=1 lists them."

      - alert: ShoalSlowRoute
        expr: increase(shoal_slow_consumers_total{kind="route"}[10m]) > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has closed a slow route"
          description: "The peer, or the network to it, cannot keep up with the traffic."

      - alert: ShoalPublishersStalled
        expr: rate(shoal_stalls_total[5m]) > 10
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is pausing publishers because of slow consumers"
          description: "Some consumers cannot keep up. /connz?sort=pending lists them."

      - alert: ShoalPendingHigh
        expr: shoal_pending_bytes / shoal_pending_limit_bytes > 0.8
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} is about to disconnect its slowest clients"
          description: "Pending data uses {{ $value | humanizePercentage }} of --pending_budget."

      - alert: ShoalConnectionsNearLimit
        expr: shoal_connections / (shoal_max_connections > 0) > 0.9
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is at {{ $value | humanizePercentage }} of its connection limit"
          description: "New clients will be refused at max_connections."

      - alert: ShoalFilesNearLimit
        expr: process_open_fds{job="shoal"} / process_max_fds{job="shoal"} > 0.9
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is at {{ $value | humanizePercentage }} of its open file limit"
          description: "Each client needs a file descriptor. Raise LimitNOFILE for the service."

      - alert: ShoalCertificateExpires
        expr: shoal_certificate_expires_seconds < 14 * 86400
        labels:
          severity: warning
        annotations:
          summary: "The certificate of {{ $labels.instance }} for {{ $labels.use }} expires in {{ $value | humanizeDuration }}"
          description: "Clients and peers will then reject it. Renew it and reload the server."

      - alert: ShoalWarning
        expr: shoal_warning{kind!~".*_certificate"} == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} reports a warning: {{ $labels.kind }}"
          description: "/healthz, the dashboard and the log describe the problem and the fix."

      - alert: ShoalRestarts
        expr: changes(shoal_start_time_seconds[15m]) > 2
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} keeps restarting"
          description: "It has started {{ $value }} times within 15 minutes. See its log for the reason."

      - alert: ShoalSettingsDiffer
        expr: max without (instance) (shoal_drifting_settings) > 0
        for: 1h
        labels:
          severity: info
        annotations:
          summary: "Servers of the cluster are configured differently"
          description: "shoal members --drift shows the differences."

      - alert: ShoalStreamsUnavailable
        expr: shoal_streams_available == 0 or shoal_store_stalled_seconds > 10
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} does not serve its streams"
          description: "The disk hangs, the store has failed, or a nats-server of the cluster has JetStream. /healthz shows the reason."

      - alert: ShoalStoreFull
        expr: shoal_store_full == 1 or shoal_store_used_bytes > 0.9 * shoal_store_limit_bytes
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} runs out of space for streams"
          description: "A full store refuses publishes. Free space, or purge or limit a stream; shoal stream ls shows their sizes."

      - alert: ShoalStoreDamaged
        expr: shoal_store_damaged_files > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has damaged stream files"
          description: "No replica has healed them, so some messages cannot be read. The log names the files; restore them from a backup and check the disk."

      - alert: ShoalStoreHealed
        expr: increase(shoal_store_healed_files_total[1h]) > 0 or (shoal_store_healed_files_total > 0 unless shoal_store_healed_files_total offset 1h > 0)
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has replaced damaged stream files"
          description: "Other replicas had intact copies, so nothing is lost. Check the disk."

      - alert: ShoalReplicasDiffer
        expr: shoal_store_hash_mismatches_total > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has found replicas with different contents"
          description: "The cause is faulty hardware or a bug. The log names the files. Back up the streams and keep the logs."

      - alert: ShoalCatalogWithoutLeader
        expr: shoal_catalog_has_leader == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} cannot create or change streams"
          description: "It reaches no majority of the servers that keep the catalog. shoal members shows which are missing."

      - alert: ShoalStreamsWithoutLeader
        expr: max by (job) (shoal_streams_without_leader) > 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} streams have no leader"
          description: "They take no messages until most of their replicas reach each other. shoal members shows the missing servers."

      - alert: ShoalStreamsUnderReplicated
        expr: max by (job) (shoal_streams_under_replicated) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} streams lack a current replica"
          description: "One more failure may stop them. Start the missing server, or add one that can replace it."

      - alert: ShoalFollowerBehind
        expr: shoal_stream_follower_lag_entries > 1000
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A follower of {{ $labels.instance }} does not keep up"
          description: "Its disk or its network is too slow. /jsz?raft=1 names it."

      - alert: ShoalStreamLinkDown
        expr: shoal_stream_links_down > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot replicate streams to a server"
          description: "The two servers have a route, but no link for streams. The log gives the reason."

      - alert: ShoalConsumerBehind
        expr: shoal_consumer_oldest_unacknowledged_seconds > 600
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Consumer {{ $labels.consumer }} of {{ $labels.stream }} is {{ $value | humanizeDuration }} behind"
          description: "The dashboard's page of streams shows whether it is stalled, too slow or catching up."
