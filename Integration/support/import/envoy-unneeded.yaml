# Fields that import says need nothing, with other values than they have by default: no request may be served otherwise.
# hosts: shop.example
# paths: / /a//b?c=d /missing?status=404 /broken?status=503 /moved?status=302&location=/x /ring/x /maglev/x /named/x /x?upload
# fields: X-Debug=1 Accept-Encoding=gzip Expect=100-continue
# ways: kept
admin: {address: {pipe: {path: "@work@/envoy.sock"}}}
node: {id: one, cluster: check}
flags_path: "@work@"
stats_config: {use_all_default_tags: false}
stats_flush_interval: 1s
stats_sinks:
- name: envoy.stat_sinks.statsd
  typed_config: {"@type": type.googleapis.com/envoy.config.metrics.v3.StatsdSink, address: {pipe: {path: "@work@/statsd.sock"}}}
watchdogs: {main_thread_watchdog: {miss_timeout: 1s}}
default_regex_engine:
  name: envoy.regex_engines.google_re2
  typed_config: {"@type": type.googleapis.com/envoy.extensions.regex_engines.v3.GoogleRE2}
static_resources:
  listeners:
  - name: ingress
    address: {socket_address: {address: 127.0.0.1, port_value: @front@}}
    bind_to_port: true
    enable_reuse_port: false
    reuse_port: false
    per_connection_buffer_limit_bytes: 32768
    socket_options: [{level: 1, name: 9, int_value: 1, description: SO_KEEPALIVE}]
    tcp_backlog_size: 64
    traffic_direction: INBOUND
    filter_chains:
    - filters:
      - name: envoy.filters.network.http_connection_manager
        typed_config:
          "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
          stat_prefix: ingress
          codec_type: HTTP1
          always_set_request_id_in_response: true
          delayed_close_timeout: 5s
          drain_timeout: 1s
          http2_protocol_options: {max_concurrent_streams: 16}
          http3_protocol_options: {}
          internal_address_config: {unix_sockets: true}
          proxy_100_continue: true
          add_user_agent: false
          merge_slashes: false
          normalize_path: false
          preserve_external_request_id: false
          skip_xff_append: false
          strip_any_host_port: false
          strip_matching_host_port: false
          http_filters:
          - name: envoy.filters.http.grpc_stats
            typed_config: {"@type": type.googleapis.com/envoy.extensions.filters.http.grpc_stats.v3.FilterConfig}
          - name: envoy.filters.http.router
            typed_config: {"@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router}
          route_config:
            validate_clusters: false
            virtual_hosts:
            - name: all
              domains: ["*"]
              include_attempt_count_in_response: false
              include_request_attempt_count: false
              routes:
              - {match: {prefix: /ring/}, route: {cluster: ring}}
              - {match: {prefix: /maglev/}, route: {cluster: maglev}}
              - {match: {prefix: /named/}, route: {cluster: named}}
              - match: {prefix: /}
                decorator: {operation: shop}
                metadata: {filter_metadata: {check: {one: 1}}}
                route: {cluster: shop, priority: HIGH, include_vh_rate_limits: true}
  clusters:
  - name: shop
    alt_stat_name: other
    cleanup_interval: 1s
    ignore_health_on_host_removal: true
    lb_policy: LEAST_REQUEST
    least_request_lb_config: {choice_count: 3}
    max_requests_per_connection: 2
    upstream_connection_options: {tcp_keepalive: {keepalive_time: 30}}
    load_assignment:
      cluster_name: shop
      endpoints: [{lb_endpoints: [{endpoint: {address: {socket_address: {address: 127.0.0.1, port_value: @shop-1@}}}}]}]
  - name: ring
    lb_policy: RING_HASH
    ring_hash_lb_config: {minimum_ring_size: 64}
    load_assignment:
      cluster_name: ring
      endpoints: [{lb_endpoints: [{endpoint: {address: {socket_address: {address: 127.0.0.1, port_value: @app-1@}}}}]}]
  - name: maglev
    lb_policy: MAGLEV
    maglev_lb_config: {table_size: 251}
    load_assignment:
      cluster_name: maglev
      endpoints: [{lb_endpoints: [{endpoint: {address: {socket_address: {address: 127.0.0.1, port_value: @beta-1@}}}}]}]
  - name: named
    type: STRICT_DNS
    dns_failure_refresh_rate: {base_interval: 1s}
    respect_dns_ttl: true
    use_tcp_for_dns_lookups: true
    wait_for_warm_on_init: true
    load_assignment:
      cluster_name: named
      endpoints: [{lb_endpoints: [{endpoint: {address: {socket_address: {address: 127.0.0.1, port_value: @api-1@}}}}]}]
