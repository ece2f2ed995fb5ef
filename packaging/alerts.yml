# Alerts for Prometheus. List this file under rule_files in prometheus.yml, and have the nodes scraped:
#
#   scrape_configs:
#     - job_name: gopush
#       static_configs: [{targets: ["10.0.0.5:6971"]}]             # the ops listener of each node
#       authorization: {credentials_file: /etc/prometheus/api-key}  # the SECRET of an API key; not needed on the same machine
#
#   critical   Clients or backends are affected now: wake somebody.
#   warning    They will be, or a few are: look at it today.
#
# No alert fires while nodes are restarted one after the other. "manual" is the page of gopush's manual, and its heading.

groups:
  - name: gopush
    rules:
      # Any target that was a gopush node during the last week, whatever its job is called.
      - alert: GopushDown
        expr: up == 0 and on (job, instance) last_over_time(gopush_ready[1w])
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} is down'
          description: >-
            Prometheus cannot read its metrics. Start the server; if it ends again, "journalctl -u gopush" says why.
          manual: docs/troubleshooting.md#the-server-does-not-start

      - alert: GopushStoreUnhealthy
        expr: gopush_store_healthy == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} cannot store messages'
          description: >-
            Backends get the status 503. /readyz says why: the disk is full or fails, or Redis cannot be reached, is full or lacks replicas. Repair that;
            the server then continues by itself.
          manual: docs/troubleshooting.md#readyz-reports-a-problem

      # A node that an operator drains is not ready on purpose. One that cannot store has its own alert.
      - alert: GopushNotReady
        expr: gopush_ready == 0 unless (gopush_draining == 1 or gopush_store_healthy == 0)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} does not accept clients'
          description: >-
            Balancers send it no clients. /readyz says why. Correct that; the server then accepts clients by itself.
          manual: docs/troubleshooting.md#readyz-reports-a-problem

      - alert: GopushPushesFail
        expr: |
          sum without (outcome) (rate(gopush_pushes_total{outcome=~"failed|unknown"}[5m]))
            > 0.01 * sum without (outcome) (rate(gopush_pushes_total[5m]))
          unless gopush_store_healthy == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'More than 1 % of the pushes to {{ $labels.instance }} fail'
          description: >-
            The store is too slow, or fails now and then. Look for "store" in the log, then at the load of the disk or of Redis.
          manual: docs/troubleshooting.md#a-push-was-refused

      - alert: GopushDiskNearlyFull
        expr: gopush_store_free_bytes < 2 * gopush_store_min_free_bytes
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'Only {{ $value | humanize1024 }}B are free on the disk of {{ $labels.instance }}'
          description: >-
            Below min_free_bytes, stored pushes fail. Delete messages or other files, or enlarge the disk.
          manual: docs/operate.md#plan-memory-and-disk

      # Space that shrinks steadily, and not at once because somebody copied a file: after an hour that is no trend any more.
      - alert: GopushDiskFullInADay
        expr: |
          gopush_store_free_bytes >= 2 * gopush_store_min_free_bytes
          and predict_linear(gopush_store_free_bytes[6h], 86400) < gopush_store_min_free_bytes
          and predict_linear(gopush_store_free_bytes[1h], 86400) < gopush_store_min_free_bytes
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'The disk of {{ $labels.instance }} will be full in a day'
          description: >-
            Enlarge the disk, or keep fewer messages: lower default_expire or max_stored_per_key. If gopush_store_bytes does not grow, another program fills the disk.
          manual: docs/operate.md#plan-memory-and-disk

      - alert: GopushTooManyConnections
        expr: |
          gopush_connections > 0.8 * gopush_connections_max
          or rate(gopush_accept_failures_total[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has room for few more connections'
          description: >-
            At the limit, new clients are refused. Raise the limit of file descriptors (LimitNOFILE in the systemd unit) and max_connections, or add a node.
          manual: docs/operate.md#plan-memory-and-disk

      - alert: GopushMemoryNearLimit
        expr: gopush_memory_bytes > 0.8 * gopush_memory_max_bytes
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Connections of {{ $labels.instance }} use {{ $value | humanize1024 }}B, nearly all they may'
          description: >-
            At the limit, the connections that hold the most are closed. "gopush connections --slow" lists them. Raise max_memory_bytes if the machine has more
            memory, or lower max_pending_bytes.
          manual: docs/operate.md#slow-clients

      # In a minute 1 % of the clients, and at least 10: phones in tunnels are normal.
      - alert: GopushSlowClients
        expr: |
          60 * sum without (reason) (rate(gopush_connections_closed_total{reason=~"slow|max_memory"}[10m]))
            > 0.01 * clamp_min(gopush_connections, 1000)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} disconnects {{ $value | humanize }} slow clients a minute'
          description: >-
            They do not read as fast as you push. The log names their keys: push less to these, or choose another policy with slow_consumers.
          manual: docs/operate.md#slow-clients

      # Some clients always return late, and some ask for all messages of a key that no longer has them. So this compares with yesterday, of all nodes together.
      - alert: GopushMessagesMissed
        expr: |
          sum by (job) (increase(gopush_resume_gaps_total[1h]))
            > 100 + 3 * sum by (job) (increase(gopush_resume_gaps_total[1h] offset 1d))
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value | humanize }} clients returned within an hour and had missed messages for good'
          description: >-
            That is three times as many as yesterday. They were offline for longer than messages are kept: raise max_stored_per_key or default_expire. If Redis
            was replaced or evicts keys, its messages are lost.
          manual: docs/guarantees.md#how-long-messages-are-kept

      # If your certificates are valid for less than a month, lower the limit.
      - alert: GopushCertificateExpires
        expr: gopush_certificate_expiry_seconds < 14 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'A certificate of {{ $labels.instance }} ({{ $labels.of }}) expires in {{ $value | humanizeDuration }}'
          description: >-
            Replace its files. The server notices without a reload.
          manual: docs/operate.md#change-secrets

      - alert: GopushTokenKeysFail
        expr: gopush_jwt_keys_failing == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} cannot read the keys for JWTs'
          description: >-
            "gopush top" names the cause. Repair the key file or the identity provider; the server then continues by itself.
          manual: docs/jwt.md#change-keys

      - alert: GopushReloadFailed
        expr: gopush_config_reload_failed == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} does not use its new configuration'
          description: >-
            It has a mistake. "gopush check-config" names it; correct it and reload. Until then, only API keys are taken over.
          manual: docs/operate.md#configure

  - name: gopush-cluster
    rules:
      - alert: GopushLinkDown
        expr: gopush_cluster_links_healthy == 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} cannot reach another node'
          description: >-
            Pushes between the two fail. /readyz names the node and the reason. Start it, or repair the network, the secret or the certificate.
          manual: docs/cluster.md#when-something-fails

      - alert: GopushRegistryUnreachable
        expr: gopush_cluster_registry_healthy == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} cannot reach the registry'
          description: >-
            The cluster works until a node fails: then nobody takes over its keys. Repair ZooKeeper or etcd, and do not restart nodes before.
          manual: docs/cluster.md#when-something-fails

      - alert: GopushClockWrong
        expr: abs(gopush_time_seconds - timestamp(gopush_time_seconds)) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'The clock of {{ $labels.instance }} is wrong by {{ $value | humanizeDuration }}'
          description: >-
            Messages then expire at the wrong time, and clients of a cluster can miss some. If all nodes have this alert, the clock of Prometheus is wrong. Start a
            time service such as chrony.
          manual: docs/cluster.md#set-it-up

      - alert: GopushRedisEvicts
        expr: gopush_redis_may_evict == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'The Redis of {{ $labels.instance }} deletes messages when it is full'
          description: >-
            Set its maxmemory-policy to noeviction, and give it more memory if gopush_redis_evicted_keys grows.
          manual: docs/guarantees.md#with-redis

      - alert: GopushRedisShared
        expr: gopush_redis_foreign_nodes > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Nodes outside the cluster of {{ $labels.instance }} use the same Redis'
          description: >-
            Their clients miss unstored messages. Set the same cluster.registry on all nodes, or another redis.prefix on the others.
          manual: docs/cluster.md#set-it-up
