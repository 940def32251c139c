# Prometheus alerts for Apus. List this file under `rule_files`, and scrape each node's /metrics.
#
# Alerts about a state use the node's verdict, as `apus status` does.
groups:
  - name: apus
    rules:
      - alert: ApusDown
        # The second operand keeps a new Prometheus quiet until its first scrape.
        expr: absent(apus_ready) and on () (up == 0 or count_over_time(apus_ready[1d]))
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No Apus node responds to Prometheus"
          description: "Clients may get no service, and no other alert about Apus can fire."
      - alert: ApusNodeDown
        # The second operand selects the targets that are Apus nodes, whatever their job is named. After a day, the alert sustains itself.
        expr: >-
          up == 0 and on (job, instance)
          (count_over_time(apus_ready[1d]) or count_over_time(ALERTS{alertname="ApusNodeDown"}[1d]))
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not respond to Prometheus"
      - alert: ApusCrashed
        expr: apus_problems{kind="crashed"} > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} crashed or was killed, and has restarted"
          description: "Its standard error or the kernel log has the cause. The alert lasts for up to an hour."
      - alert: ApusPoolDown
        expr: max by (instance, pool) (apus_problems{kind="pool_down"}) > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.pool }} has no backend that can be used at {{ $labels.instance }}"
          description: "Clients get status 503. `apus pools` says why, and `apus overrides` lists the active overrides."
      - alert: ApusQuorumLost
        expr: apus_pool_quorum_lost == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.pool }} has no quorum at {{ $labels.instance }}"
          description: "The node rejects all clients of the pool. `apus status` there names the missing members."
      - alert: ApusMultipleActiveBackends
        # Only Prometheus sees both sides of a partition. A node without a quorum writes to no backend.
        # If one job scrapes several clusters, add the label that tells them apart to both `by` lists.
        expr: >-
          count by (job, pool) (count by (job, pool, backend) (
          apus_pool_active_backend == 1 unless on (job, instance, pool) apus_pool_quorum_lost == 1)) > 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.pool }} has {{ $value }} active backends"
          description: "Nodes may be writing to different servers. `apus status` on each node shows its choice."
      - alert: ApusListOutdated
        expr: apus_source_current == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The list {{ $labels.name }} of backends of {{ $labels.pool }} is empty or cannot be read"
          description: "The last good list stays in use, where there was one. `apus pools` says what is wrong."
      - alert: ApusErrors
        # The second operand ignores a few failures on a quiet site, but not a quiet site that keeps failing.
        expr: >-
          sum by (pool) (rate(apus_requests_total{code=~"5.."}[5m])) / sum by (pool) (rate(apus_requests_total[5m])) > 0.05
          and sum by (pool) (increase(apus_requests_total{code=~"5.."}[30m])) >= 5
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests to {{ $labels.pool }} fail"
          description: "`apus dashboard` shows which backends they come from."
      - alert: ApusRejectsClients
        # A node near a limit rejects clients in bursts, so the problem can lapse briefly.
        expr: max by (instance, kind) (max_over_time(apus_problems{kind=~"overloaded|local_errors"}[1m])) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} rejects at least 5% of its clients ({{ $labels.kind }})"
          description: "`apus status` names the limit or the error."
      - alert: ApusSlow
        expr: histogram_quantile(0.99, sum by (pool, le) (rate(apus_response_head_seconds_bucket[5m]))) > 5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "One request in a hundred to {{ $labels.pool }} times out or waits over 5s for its response to begin"
      - alert: ApusPoolFull
        expr: sum by (pool) (apus_pool_waiting) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Requests to {{ $labels.pool }} wait: its backends are full"
          description: "Add backends, or raise their max_connections."
      - alert: ApusBackendDown
        # A drain is exempt until it has lasted about a day, which is 144 steps of 10 minutes.
        expr: >-
          max by (pool, backend) (apus_backend_up) == 0 unless on (pool, backend) (apus_backend_standby
          or apus_backend_problem == 0
          unless on (pool, backend) count_over_time((max by (pool, backend) (apus_backend_problem) == 0)[1d:10m]) > 140)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.backend }} of {{ $labels.pool }} is down, or has been drained for a day"
      - alert: ApusBackendFailing
        # A backend with a reduced weight gets few requests, so the problem can lapse briefly.
        expr: max by (pool) (max_over_time(apus_problems{kind=~"backend_failing|requests_failing"}[1m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Requests fail at backends of {{ $labels.pool }}"
          description: "`apus status` names the backends."
      - alert: ApusReloadFailed
        expr: apus_problems{kind="reload"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not applied its configuration file"
          description: "`apus status` shows the error. The node may fail to start with this file."
      - alert: ApusConfigurationMismatch
        expr: max by (pool) (apus_problems{kind="configuration_mismatch"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ if $labels.pool }}A backend of {{ $labels.pool }} has different limits{{ else }}Instances of one host differ{{ end }}"
          description: "`apus status` names the nodes, and `apus diff` the keys. Correct the files, and run `apus reload`."
      - alert: ApusProblem
        # This rule covers the problems that no other does, including a backend that is down on only some nodes.
        expr: >-
          max by (kind, pool) (apus_problems{kind=~"active_backend|member_blocked|configuration_source|revision|state_file|unusable_file"}) > 0
          or max by (kind, pool) (max_over_time(apus_problems{kind="proxy_header"}[1m])) > 0
          or max by (kind, pool) (apus_problems{kind="backend_down"}) > 0 unless on (pool) ALERTS{alertname="ApusBackendDown"}
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Apus reports a problem: {{ $labels.kind }} {{ $labels.pool }}"
          description: "`apus status` describes it."
      - alert: ApusNodeNotReady
        # A drain is exempt until it has lasted a day.
        expr: >-
          apus_ready == 0 unless on (instance) (apus_readiness_problem == 0
          unless on (instance) (max_over_time(apus_ready[1d]) == 0 and count_over_time(apus_ready[1h] offset 1d)))
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not ready"
          description: "`apus status` there says why. `apus node undrain --host` ends a forgotten drain."
      - alert: ApusMemberLost
        expr: max by (state) (apus_cluster_members{state=~"suspect|dead"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} members of the cluster are {{ $labels.state }}"
          description: "`apus members` names them; `apus members forget NAME` is for those that will not come back."
      - alert: ApusAlone
        expr: apus_cluster_alone == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} finds no other member of its cluster"
          description: "`apus members --check` says what does not pass."
      - alert: ApusSeedMissing
        expr: max by (instance, reason) (apus_cluster_missing_seeds) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} misses {{ $value }} of the members to join ({{ $labels.reason }})"
          description: "`apus status` there names them, and says what to do."
      - alert: ApusCertificateExpires
        expr: (apus_tls_certificate_expiry_timestamp_seconds - time()) / 86400 < 14 unless apus_tls_certificate_problem == 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.certificate }} expires in {{ $value | humanize }} days"
      - alert: ApusRenewalOverdue
        expr: apus_problems{kind="renewal_overdue"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has a certificate whose renewal is overdue"
          description: "`apus status` describes it, and `apus certificates` shows the orders in progress."
      - alert: ApusRevocationListExpired
        expr: apus_tls_revocation_list_expiry_timestamp_seconds - time() < 0
        labels: {severity: warning}
        annotations:
          summary: "Clients of {{ $labels.authority }} are turned away: its list of revoked certificates has expired"
      - alert: ApusFewDescriptors
        expr: apus_process_open_fds / apus_process_max_fds > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has used {{ $value | humanizePercentage }} of its file descriptors"
      - alert: ApusLogLost
        expr: rate(apus_log_dropped_lines_total[5m]) + rate(apus_access_log_dropped_bytes_total[5m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot write its logs in time"
