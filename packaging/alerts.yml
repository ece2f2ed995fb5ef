# Alerts for Prometheus. List this file under rule_files in prometheus.yml, and add a job that scrapes the nodes:
#
#   scrape_configs:
#     - job_name: gopush
#       static_configs: [{targets: ["10.0.0.5:6971"]}]             # the ops listener of each node
#       authorization: {credentials_file: /etc/prometheus/api-key}  # the SECRET of an API key
#
#   critical   Clients or backends are affected now. Page the operator on call.
#   warning    Clients or backends will be affected soon, or a few already are. Investigate today.
#
# No alert fires while nodes are restarted one after the other. The annotation "manual" names the section of gopush's manual that explains the alert.

groups:
  - name: gopush
    rules:
      # This matches every target that was a gopush node during the last week, whatever the name of its job.
      - alert: GopushDown
        expr: up == 0 and on (job, instance) last_over_time(gopush_ready[1w])
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} is down'
          description: >-
            Prometheus cannot read the node's metrics. Start the node. If it exits again, "journalctl -u gopush" shows the reason.
          manual: docs/operate/troubleshooting.md#the-node-does-not-start

      - alert: GopushStoreUnhealthy
        expr: gopush_store_healthy == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} cannot store messages'
          description: >-
            Backends get the status 503. /readyz shows the cause: the disk is full or fails, or Redis cannot be reached, is full or lacks replicas. Fix the cause. The node then recovers without a restart.
          manual: docs/operate/troubleshooting.md#readyz-reports-a-problem

      - alert: GopushStoreDamaged
        expr: gopush_store_damaged == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'A file of the store of {{ $labels.instance }} is damaged'
          description: >-
            Some data cannot be read, and pushes may fail later. Check the disk. Then stop the node, and restore a backup, or keep the remaining data with: gopush repair --data DIR
          manual: docs/operate/backup.md#repair-a-data-directory

      # A draining node is deliberately not ready. A node that cannot store messages has its own alert.
      - alert: GopushNotReady
        expr: gopush_ready == 0 unless (gopush_draining == 1 or gopush_store_healthy == 0)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} does not accept clients'
          description: >-
            Load balancers send no clients to this node. /readyz shows the cause. Fix the cause. The node then accepts clients again without a restart.
          manual: docs/operate/troubleshooting.md#readyz-reports-a-problem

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
            "gopush top" names the cause. If the store is full (Redis says OOM), delete messages or enlarge it (maxmemory in Redis). Otherwise search the log for "store", and check the load on the disk, on Redis or on PostgreSQL.
          manual: docs/operate/troubleshooting.md#a-push-was-refused

      - alert: GopushDiskNearlyFull
        expr: gopush_store_free_bytes < 2 * gopush_store_min_free_bytes
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'Only {{ $value | humanize1024 }}B are free on the disk of {{ $labels.instance }}'
          description: >-
            Below min_free_bytes, pushes of stored messages fail. Delete messages or other files, or enlarge the disk.
          manual: docs/operate/troubleshooting.md#the-disk-is-full

      # This detects free space that shrinks steadily. A single drop, such as a copied file, leaves the one-hour trend before the alert fires.
      - alert: GopushDiskFullInADay
        expr: |
          gopush_store_free_bytes >= 2 * gopush_store_min_free_bytes
          and predict_linear(gopush_store_free_bytes[6h], 86400) < gopush_store_min_free_bytes
          and predict_linear(gopush_store_free_bytes[1h], 86400) < gopush_store_min_free_bytes
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'The disk of {{ $labels.instance }} will be full within a day'
          description: >-
            Enlarge the disk, or keep fewer messages: lower default_expire or max_stored_per_key. If gopush_store_bytes does not grow, another program is filling the disk.
          manual: docs/operate/troubleshooting.md#the-disk-is-full

      - alert: GopushTooManyConnections
        expr: |
          gopush_connections > 0.8 * gopush_connections_max
          or rate(gopush_accept_failures_total[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} is close to its connection limit'
          description: >-
            At the limit, new clients are refused. Raise the limit of file descriptors (LimitNOFILE in the systemd unit) and max_connections, or add a node. The default of max_connections also depends on the memory.
          manual: docs/operate/capacity.md#plan-memory-and-disk

      - alert: GopushMemoryNearLimit
        expr: gopush_memory_bytes > 0.8 * gopush_memory_max_bytes
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Connections of {{ $labels.instance }} use {{ $value | humanize1024 }}B, which is close to the memory limit'
          description: >-
            At the limit, the connections that use the most memory are closed. Run "gopush connections --slow" to list the slow clients. Raise max_memory_bytes if the machine has more
            memory, or lower max_pending_bytes.
          manual: docs/operate/capacity.md#slow-clients

      - alert: GopushLivePagesDelayed
        expr: gopush_live_pages_delayed == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Live pages of {{ $labels.instance }} show changes late'
          description: >-
            If your backend can render more pages, raise live_refresh_rate and reload. Otherwise signal fewer pages, for example with a key for each user or record.
          manual: docs/features/live.md#crowds

      - alert: GopushLimitNear
        expr: gopush_limit_near == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'A limit of {{ $labels.instance }} is nearly reached'
          description: >-
            Run "gopush top" to see the cause. Do what the cause says before the limit is reached.
          manual: docs/operate/limits.md#early-warnings

      # The threshold is 1 % of the clients per minute, and at least 10. A few slow clients are normal on mobile networks.
      - alert: GopushLimitReached
        expr: gopush_limit_reached == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'New clients of {{ $labels.instance }} have reached a limit'
          description: >-
            "gopush top" shows the cause. The log names refused addresses. If the clients are legitimate, raise the setting that the cause names, or add a node.
          manual: docs/operate/limits.md#at-the-limits

      - alert: GopushSlowClients
        expr: |
          60 * sum without (reason) (rate(gopush_connections_closed_total{reason=~"slow|max_memory"}[10m]))
            > 0.01 * clamp_min(gopush_connections, 1000)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} disconnects {{ $value | humanize }} slow clients per minute'
          description: >-
            These clients do not read as fast as messages are pushed. The log names some of their keys. Push less to those keys, or raise the limit that the status names.
          manual: docs/operate/capacity.md#slow-clients

      # Some gap notices are normal: clients return late, or ask for all messages of a key whose oldest messages have expired.
      # This alert therefore compares the total of all nodes with the same hour yesterday.
      - alert: GopushMessagesMissed
        expr: |
          sum by (job) (increase(gopush_resume_gaps_total[1h]))
            > 100 + 3 * sum by (job) (increase(gopush_resume_gaps_total[1h] offset 1d))
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value | humanize }} clients that reconnected in the last hour had missed messages that are no longer stored'
          description: >-
            This is more than three times as many as yesterday. If the clients were offline for longer than messages are kept, raise max_stored_per_key or default_expire. If Redis
            was replaced or evicts keys, the messages that it held are lost.
          manual: docs/features/namespaces.md#retention

      - alert: GopushCertificateMissing
        expr: gopush_certificate_missing == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} has no certificate, so clients cannot connect with TLS'
          description: >-
            An order usually takes a few seconds. If it fails, the problem acme_fails has the cause.
          manual: docs/operate/https.md#certificate-failures

      - alert: GopushAcmeFails
        expr: gopush_acme_failing == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} cannot obtain or renew its certificate'
          description: >-
            "gopush top" shows the CA's explanation. Fix the cause. The node tries again within an hour, or at once after a restart.
          manual: docs/operate/https.md#certificate-failures

      # A short-lived certificate causes the alert only in the last quarter of its lifetime.
      - alert: GopushCertificateExpires
        expr: gopush_certificate_expiry_seconds < 14 * 86400 unless gopush_certificate_expiry_seconds > gopush_certificate_lifetime_seconds / 4
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'A certificate of {{ $labels.instance }} ({{ $labels.of }}) expires in {{ $value | humanizeDuration }}'
          description: >-
            Replace the certificate files. The node loads the new files without a reload. With acme, see the problem acme_fails.
          manual: docs/operate/https.md#certificates

      - alert: GopushCertificateFlawed
        expr: gopush_certificate_flawed == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The certificate files of {{ $labels.instance }} may lock clients out'
          description: >-
            "gopush top" names the flaw. Correct the files. The node reads them again by itself.
          manual: docs/operate/https.md#certificate-failures

      - alert: GopushCertificateRejected
        expr: gopush_certificate_rejected == 1
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: 'Most new TLS clients of {{ $labels.instance }} fail'
          description: >-
            Look for "the TLS handshake failed" in the log. If the addresses there are those of your clients, check the certificate and its chain.
          manual: docs/operate/https.md#certificate-failures

      - alert: GopushLogDropped
        expr: rate(gopush_log_dropped_total[10m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The log of {{ $labels.instance }} has lost lines'
          description: >-
            Repair the program or the disk that takes the node's standard error, or raise log_level.
          manual: docs/operate/capacity.md#the-log

      - alert: GopushTokenKeysFail
        expr: gopush_jwt_keys_failing == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} cannot read the keys for JWTs'
          description: >-
            "gopush top" names the cause. Repair the key file or the identity provider. The node then recovers without a restart.
          manual: docs/features/tokens.md#rotate-the-jwt-secret-or-signing-key

      - alert: GopushClientSpaceUsedUp
        expr: gopush_client_space_used_up == 1 unless gopush_store_healthy == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The store of {{ $labels.instance }} has no more space for clients'
          description: >-
            "gopush top" names the cause. Delete messages, or enlarge the store (maxmemory in Redis). If the cause names client_store_bytes, raise that setting.
          manual: docs/operate/limits.md#space-in-the-store

      - alert: GopushClientShareUsedUp
        expr: gopush_client_share_used_up == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'A client has used up its share of the store of {{ $labels.instance }}'
          description: >-
            "gopush top" names the client. If the client misbehaves, ban its user and delete its data. Otherwise enlarge the store, or raise client_store_bytes if that is set or the store is PostgreSQL.
          manual: docs/operate/limits.md#the-share-of-one-user

      - alert: GopushGroupBacklogLong
        expr: gopush_group_backlog_long == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'A consumer group is far behind, and {{ $labels.instance }} will remove messages that it has not acknowledged'
          description: >-
            "gopush top" names the key. Start more workers, or remove an abandoned group with XGROUP DESTROY. XINFO GROUPS shows which group is behind. One unacknowledged message also keeps all later ones, and XPENDING shows it. To keep a longer backlog, set max_stored in the key's namespace.
          manual: docs/features/redis.md#the-backlog-of-workers

      - alert: GopushWebpushFails
        expr: gopush_webpush_failing == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'A push service does not accept the Web Push notifications of {{ $labels.instance }}'
          description: >-
            "gopush top" names the cause. If the push service is down, wait: the node keeps the notifications and tries again. Otherwise check the firewall, the clock, webpush.contact and the VAPID key.
          manual: docs/features/webpush.md#failures

      - alert: GopushPhoneFails
        expr: gopush_phone_failing == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The push service of an app does not accept the notifications of {{ $labels.instance }}'
          description: >-
            "gopush top" names the cause. The node keeps the notifications and tries again. If the service is up, run `gopush phone test USER`, correct the phone_app, and reload.
          manual: docs/features/phones.md#failures

      - alert: GopushWebhookFails
        expr: gopush_webhook_failing == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} cannot deliver events to the webhook'
          description: >-
            "gopush top" names the cause. Repair the backend, or correct webhook.url and webhook.secret. The node keeps the events for events_keep, and sends them when the backend accepts them again. If the backend refuses one event, delete that event; see docs/features/events.md.
          manual: docs/features/events.md#failures

      # GopushWebhookFails covers a webhook that fails all the time.
      - alert: GopushWebhookLags
        expr: gopush_webhook_lag_seconds > 60 unless min_over_time(gopush_webhook_failing[5m]) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The webhook gets the events of {{ $labels.instance }} more than a minute late'
          description: >-
            Make the backend respond to the webhook before it does slow work, or find the cause of the many events. Events that wait for longer than events_keep are lost.
          manual: docs/features/events.md#failures

      - alert: GopushPusherWebhookFails
        expr: gopush_pusher_webhook_failing == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} cannot deliver events to the webhook of a Pusher app'
          description: >-
            Events are given up after 5 minutes. "gopush top" names the app and the cause. Repair the backend, or correct webhook_url and the secret of the app. If the backend cannot handle some kinds of events, leave them out of webhook_events.
          manual: docs/migrate/pusher.md#webhooks

      - alert: GopushRefreshHookFails
        expr: gopush_hook_refresh_failing == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'A refresh hook fails for clients of {{ $labels.instance }}'
          description: >-
            "gopush top" names the hook and the cause. Repair the backend. To end a client's access, it should answer with the status 200 and the result expired.
          manual: docs/features/hooks.md#when-the-backend-fails

      - alert: GopushHookFails
        expr: gopush_hook_failing == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'A hook keeps failing at {{ $labels.instance }}'
          description: >-
            "gopush top" names the hook and the cause. Repair the backend, or correct the hook's URL, hooks.secret and hooks.timeout. Clients then succeed when they try again.
          manual: docs/features/hooks.md#when-the-backend-fails

      - alert: GopushEventsDelayed
        expr: gopush_events_delayed == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Events about users and keys are delayed at {{ $labels.instance }}'
          description: >-
            "gopush top" names the cause. Repair the store or the link to the other node, or give all nodes the same version and the same settings for events.
          manual: docs/features/events.md#failures

      - alert: GopushOutboxDelayed
        expr: gopush_outbox_delayed == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Messages from the PostgreSQL outbox are delayed at {{ $labels.instance }}'
          description: >-
            "gopush top" names the cause. Repair the database, the store or the link to the other node. The messages wait in the database, and none is lost.
          manual: docs/features/outbox.md#failures

      - alert: GopushOutboxRejected
        expr: gopush_outbox_rejected_rows > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} could not push {{ $value }} of the messages in the PostgreSQL outbox'
          description: >-
            Read the reasons in the table outbox_rejected. Correct the settings and push the messages again, or delete the rows.
          manual: docs/features/outbox.md#rejected-messages

      - alert: GopushWakeOverdue
        expr: gopush_wake_overdue == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Wake-ups for unacknowledged messages are overdue at {{ $labels.instance }}'
          description: >-
            "gopush top" names the cause. Repair the store, or give all nodes the same version. If the node is only busy, use wake_after for fewer messages. No wake-up is lost.
          manual: docs/features/wake.md#failures

      - alert: GopushScheduleOverdue
        expr: gopush_schedule_overdue == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Scheduled pushes are overdue at {{ $labels.instance }}'
          description: >-
            "gopush top" names the cause. Repair the store or the link to the other node, or give all nodes the same version. No scheduled push is lost.
          manual: docs/features/schedule.md#failures

      - alert: GopushScheduleDropped
        expr: gopush_schedule_dropped == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Scheduled pushes were dropped at {{ $labels.instance }}'
          description: >-
            The log names each push. Correct the setting that refused it, and push it again.
          manual: docs/features/schedule.md#failures

      - alert: GopushJobsOverdue
        expr: gopush_jobs_overdue == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Timed work is overdue at {{ $labels.instance }}'
          description: >-
            "gopush top" names the queue and the cause. Repair the store, the link to the other node or the push service. The work waits in the store, and none is lost.
          manual: docs/operate/failures.md#the-leader

      - alert: GopushReloadFailed
        expr: gopush_config_reload_failed == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} does not use its new configuration'
          description: >-
            If "gopush top" says that the node needs a restart, restart it. Otherwise the new configuration has an error.
            Run "gopush check-config" to see the error, correct it, and reload. Until then, the node applies only changes to API keys, and not even those if the error is in an API key.
          manual: docs/operate/run.md#configure

  - name: gopush-cluster
    rules:
      - alert: GopushLinkDown
        expr: gopush_cluster_links_healthy == 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} cannot reach another node'
          description: >-
            Pushes between the two nodes fail. /readyz names the other node and the reason. Start the other node if it is down. Otherwise check the network, cluster.secret and the certificates.
          manual: docs/operate/cluster.md#when-something-fails

      - alert: GopushRegistryUnreachable
        expr: gopush_cluster_registry_healthy == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} cannot reach the registry'
          description: >-
            The cluster keeps working, but if a node fails now, no other node takes over its keys. Repair the store, ZooKeeper or etcd, whichever cluster.registry names, and do not restart any node until the registry works again.
          manual: docs/operate/cluster.md#when-something-fails

      - alert: GopushClockWrong
        expr: abs(gopush_time_seconds - timestamp(gopush_time_seconds)) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'The clock of {{ $labels.instance }} is wrong by {{ $value | humanizeDuration }}'
          description: >-
            Messages expire at the wrong time, and clients of a cluster can miss messages. If all nodes have this alert, the clock of Prometheus is wrong. Start a
            time service such as chrony.
          manual: docs/operate/cluster.md#set-it-up

      - alert: GopushStoreLostData
        expr: gopush_store_lost_data == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'The store of {{ $labels.instance }} may have lost messages, tokens and other data'
          description: >-
            Redis was emptied, or PostgreSQL had a failover or a restore. Register the lost tokens again, and repeat recent revocations. If the loss was not intended, check the persistence and the replication of the store. The warning ends after an hour.
          manual: docs/operate/failures.md#after-a-loss-in-redis-or-postgresql

      - alert: GopushRedisEvicts
        expr: gopush_redis_may_evict == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'The Redis server of {{ $labels.instance }} is configured to delete messages when its memory is full'
          description: >-
            Set maxmemory-policy to noeviction in Redis, and give Redis more memory if gopush_redis_evicted_keys grows.
          manual: docs/operate/redis.md#make-redis-durable

      - alert: GopushPostgresShared
        expr: gopush_postgres_foreign_nodes > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Nodes outside the cluster of {{ $labels.instance }} use the same PostgreSQL schema'
          description: >-
            If those nodes serve clients, the clients miss unstored messages.
            This is normal while a deploy replaces a single node.
            Otherwise set the same cluster.registry on all nodes, or give the nodes outside the cluster a different postgres.schema.
          manual: docs/operate/postgres.md#errors

      - alert: GopushRedisShared
        expr: gopush_redis_foreign_nodes > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Nodes outside the cluster of {{ $labels.instance }} use the same Redis'
          description: >-
            If those nodes serve clients, the clients miss unstored messages.
            This is normal while a deploy replaces a single node.
            Otherwise set the same cluster.registry on all nodes, or give the nodes outside the cluster a different redis.prefix.
          manual: docs/operate/cluster.md#set-it-up
