/// All directives of nginx and HAProxy, as those programs list them.
enum KnownDirectives {
    /// nginx 1.22 with all of its modules, and the commercial one.
    static let nginx = """
        absolute_redirect accept_mutex accept_mutex_delay access_log add_after_body add_before_body add_header \
        add_trailer addition_types aio aio_write alias allow ancient_browser ancient_browser_value auth_basic \
        auth_basic_user_file auth_delay auth_jwt auth_jwt_claim_set auth_jwt_header_set auth_jwt_key_cache \
        auth_jwt_key_file auth_jwt_key_request auth_jwt_leeway auth_jwt_require auth_jwt_type auth_request \
        auth_request_set autoindex autoindex_exact_size autoindex_format autoindex_localtime break charset \
        charset_map charset_types chunked_transfer_encoding client_body_buffer_size client_body_in_file_only \
        client_body_in_single_buffer client_body_temp_path client_body_timeout client_header_buffer_size \
        client_header_timeout client_max_body_size connection_pool_size create_full_put_path daemon dav_access \
        dav_methods debug_connection debug_points default_type deny directio directio_alignment \
        disable_symlinks empty_gif env epoll_events error_log error_page etag events expires fastcgi_bind \
        fastcgi_buffer_size fastcgi_buffering fastcgi_buffers fastcgi_busy_buffers_size fastcgi_cache \
        fastcgi_cache_background_update fastcgi_cache_bypass fastcgi_cache_key fastcgi_cache_lock \
        fastcgi_cache_lock_age fastcgi_cache_lock_timeout fastcgi_cache_max_range_offset fastcgi_cache_methods \
        fastcgi_cache_min_uses fastcgi_cache_path fastcgi_cache_revalidate fastcgi_cache_use_stale \
        fastcgi_cache_valid fastcgi_catch_stderr fastcgi_connect_timeout fastcgi_force_ranges \
        fastcgi_hide_header fastcgi_ignore_client_abort fastcgi_ignore_headers fastcgi_index \
        fastcgi_intercept_errors fastcgi_keep_conn fastcgi_limit_rate fastcgi_max_temp_file_size \
        fastcgi_next_upstream fastcgi_next_upstream_timeout fastcgi_next_upstream_tries fastcgi_no_cache \
        fastcgi_param fastcgi_pass fastcgi_pass_header fastcgi_pass_request_body fastcgi_pass_request_headers \
        fastcgi_read_timeout fastcgi_request_buffering fastcgi_send_lowat fastcgi_send_timeout \
        fastcgi_socket_keepalive fastcgi_split_path_info fastcgi_store fastcgi_store_access \
        fastcgi_temp_file_write_size fastcgi_temp_path flv geo geoip_city geoip_country geoip_org geoip_proxy \
        grpc_bind grpc_buffer_size grpc_connect_timeout grpc_hide_header grpc_ignore_headers \
        grpc_intercept_errors grpc_next_upstream grpc_next_upstream_timeout grpc_next_upstream_tries grpc_pass \
        grpc_pass_header grpc_read_timeout grpc_send_timeout grpc_set_header grpc_socket_keepalive \
        grpc_ssl_certificate grpc_ssl_certificate_key grpc_ssl_ciphers grpc_ssl_conf_command grpc_ssl_crl \
        grpc_ssl_name grpc_ssl_password_file grpc_ssl_protocols grpc_ssl_server_name grpc_ssl_session_reuse \
        grpc_ssl_trusted_certificate grpc_ssl_verify grpc_ssl_verify_depth gunzip gunzip_buffers gzip \
        gzip_buffers gzip_comp_level gzip_disable gzip_hash gzip_http_version gzip_min_length gzip_no_buffer \
        gzip_proxied gzip_static gzip_types gzip_vary gzip_window hash health_check http http2 \
        http2_body_preread_size http2_chunk_size http2_idle_timeout http2_max_concurrent_pushes \
        http2_max_concurrent_streams http2_max_field_size http2_max_header_size http2_max_requests \
        http2_pool_size http2_push http2_push_preload http2_recv_buffer_size http2_recv_timeout \
        http2_streams_index_size http3 if if_modified_since ignore_invalid_headers include index internal \
        ip_hash js_access js_content js_import js_set keepalive keepalive_disable keepalive_requests \
        keepalive_time keepalive_timeout keyval keyval_zone large_client_header_buffers least_conn least_time \
        limit_conn limit_conn_dry_run limit_conn_log_level limit_conn_status limit_conn_zone limit_except \
        limit_rate limit_rate_after limit_req limit_req_dry_run limit_req_log_level limit_req_status \
        limit_req_zone lingering_close lingering_time lingering_timeout listen load_module location lock_file \
        log_format log_not_found log_subrequest map map_hash_bucket_size map_hash_max_size master_process match \
        max_headers max_ranges memcached_bind memcached_buffer_size memcached_connect_timeout \
        memcached_gzip_flag memcached_next_upstream memcached_next_upstream_timeout \
        memcached_next_upstream_tries memcached_pass memcached_read_timeout memcached_send_timeout \
        memcached_socket_keepalive merge_slashes min_delete_depth mirror mirror_request_body modern_browser \
        modern_browser_value mp4 mp4_buffer_size mp4_max_buffer_size mp4_start_key_frame msie_padding \
        msie_refresh multi_accept ntlm open_file_cache open_file_cache_errors open_file_cache_events \
        open_file_cache_min_uses open_file_cache_valid open_log_file_cache output_buffers override_charset \
        pcre_jit perl perl_modules perl_require perl_set pid port_in_redirect post_action postpone_gzipping \
        postpone_output preread_buffer_size preread_timeout proxy_bind proxy_buffer_size proxy_buffering \
        proxy_buffers proxy_busy_buffers_size proxy_cache proxy_cache_background_update proxy_cache_bypass \
        proxy_cache_convert_head proxy_cache_key proxy_cache_lock proxy_cache_lock_age proxy_cache_lock_timeout \
        proxy_cache_max_range_offset proxy_cache_methods proxy_cache_min_uses proxy_cache_path \
        proxy_cache_revalidate proxy_cache_use_stale proxy_cache_valid proxy_connect_timeout \
        proxy_cookie_domain proxy_cookie_flags proxy_cookie_path proxy_download_rate proxy_force_ranges \
        proxy_headers_hash_bucket_size proxy_headers_hash_max_size proxy_hide_header proxy_http_version \
        proxy_ignore_client_abort proxy_ignore_headers proxy_intercept_errors proxy_limit_rate \
        proxy_max_temp_file_size proxy_method proxy_next_upstream proxy_next_upstream_timeout \
        proxy_next_upstream_tries proxy_no_cache proxy_pass proxy_pass_header proxy_pass_request_body \
        proxy_pass_request_headers proxy_protocol proxy_protocol_timeout proxy_read_timeout proxy_redirect \
        proxy_request_buffering proxy_responses proxy_send_lowat proxy_send_timeout proxy_set_body \
        proxy_set_header proxy_socket_keepalive proxy_ssl proxy_ssl_certificate proxy_ssl_certificate_key \
        proxy_ssl_ciphers proxy_ssl_conf_command proxy_ssl_crl proxy_ssl_name proxy_ssl_password_file \
        proxy_ssl_protocols proxy_ssl_server_name proxy_ssl_session_reuse proxy_ssl_trusted_certificate \
        proxy_ssl_verify proxy_ssl_verify_depth proxy_store proxy_store_access proxy_temp_file_write_size \
        proxy_temp_path proxy_timeout proxy_upload_rate queue random random_index read_ahead real_ip_header \
        real_ip_recursive recursive_error_pages referer_hash_bucket_size referer_hash_max_size \
        request_pool_size reset_timedout_connection resolver resolver_timeout return rewrite rewrite_log root \
        satisfy scgi_bind scgi_buffer_size scgi_buffering scgi_buffers scgi_busy_buffers_size scgi_cache \
        scgi_cache_background_update scgi_cache_bypass scgi_cache_key scgi_cache_lock scgi_cache_lock_age \
        scgi_cache_lock_timeout scgi_cache_max_range_offset scgi_cache_methods scgi_cache_min_uses \
        scgi_cache_path scgi_cache_revalidate scgi_cache_use_stale scgi_cache_valid scgi_connect_timeout \
        scgi_force_ranges scgi_hide_header scgi_ignore_client_abort scgi_ignore_headers scgi_intercept_errors \
        scgi_limit_rate scgi_max_temp_file_size scgi_next_upstream scgi_next_upstream_timeout \
        scgi_next_upstream_tries scgi_no_cache scgi_param scgi_pass scgi_pass_header scgi_pass_request_body \
        scgi_pass_request_headers scgi_read_timeout scgi_request_buffering scgi_send_timeout \
        scgi_socket_keepalive scgi_store scgi_store_access scgi_temp_file_write_size scgi_temp_path secure_link \
        secure_link_md5 secure_link_secret send_lowat send_timeout sendfile sendfile_max_chunk server \
        server_name server_name_in_redirect server_names_hash_bucket_size server_names_hash_max_size \
        server_tokens session_log session_log_format session_log_zone set set_real_ip_from slice source_charset \
        split_clients ssi ssi_ignore_recycled_buffers ssi_last_modified ssi_min_file_chunk ssi_silent_errors \
        ssi_types ssi_value_length ssl ssl_buffer_size ssl_certificate ssl_certificate_key ssl_ciphers \
        ssl_client_certificate ssl_conf_command ssl_crl ssl_dhparam ssl_early_data ssl_ecdh_curve ssl_engine \
        ssl_ocsp ssl_ocsp_cache ssl_ocsp_responder ssl_password_file ssl_prefer_server_ciphers ssl_preread \
        ssl_protocols ssl_reject_handshake ssl_session_cache ssl_session_ticket_key ssl_session_tickets \
        ssl_session_timeout ssl_stapling ssl_stapling_file ssl_stapling_responder ssl_stapling_verify \
        ssl_trusted_certificate ssl_verify_client ssl_verify_depth state status status_format status_zone \
        sticky stub_status sub_filter sub_filter_last_modified sub_filter_once sub_filter_types \
        subrequest_output_buffer_size tcp_nodelay tcp_nopush thread_pool timer_resolution try_files types \
        types_hash_bucket_size types_hash_max_size underscores_in_headers uninitialized_variable_warn upstream \
        use user userid userid_domain userid_expires userid_flags userid_mark userid_name userid_p3p \
        userid_path userid_service uwsgi_bind uwsgi_buffer_size uwsgi_buffering uwsgi_buffers \
        uwsgi_busy_buffers_size uwsgi_cache uwsgi_cache_background_update uwsgi_cache_bypass uwsgi_cache_key \
        uwsgi_cache_lock uwsgi_cache_lock_age uwsgi_cache_lock_timeout uwsgi_cache_max_range_offset \
        uwsgi_cache_methods uwsgi_cache_min_uses uwsgi_cache_path uwsgi_cache_revalidate uwsgi_cache_use_stale \
        uwsgi_cache_valid uwsgi_connect_timeout uwsgi_force_ranges uwsgi_hide_header uwsgi_ignore_client_abort \
        uwsgi_ignore_headers uwsgi_intercept_errors uwsgi_limit_rate uwsgi_max_temp_file_size uwsgi_modifier1 \
        uwsgi_modifier2 uwsgi_next_upstream uwsgi_next_upstream_timeout uwsgi_next_upstream_tries \
        uwsgi_no_cache uwsgi_param uwsgi_pass uwsgi_pass_header uwsgi_pass_request_body \
        uwsgi_pass_request_headers uwsgi_read_timeout uwsgi_request_buffering uwsgi_send_timeout \
        uwsgi_socket_keepalive uwsgi_ssl_certificate uwsgi_ssl_certificate_key uwsgi_ssl_ciphers \
        uwsgi_ssl_conf_command uwsgi_ssl_crl uwsgi_ssl_name uwsgi_ssl_password_file uwsgi_ssl_protocols \
        uwsgi_ssl_server_name uwsgi_ssl_session_reuse uwsgi_ssl_trusted_certificate uwsgi_ssl_verify \
        uwsgi_ssl_verify_depth uwsgi_store uwsgi_store_access uwsgi_string uwsgi_temp_file_write_size \
        uwsgi_temp_path valid_referers variables_hash_bucket_size variables_hash_max_size worker_aio_requests \
        worker_connections worker_cpu_affinity worker_priority worker_processes worker_rlimit_core \
        worker_rlimit_nofile worker_shutdown_timeout working_directory xslt_stylesheet zone zone_sync
        """

    /// HAProxy 2.6.
    static let haproxy = """
        acl, backlog, balance, bind, block, ca-base, capture, chroot, clitcpka-cnt, clitcpka-idle, \
        clitcpka-intvl, clitimeout, close-spread-time, compression algo, compression offload, compression type, \
        contimeout, cookie, cpu-map, crt-base, daemon, declare, default-path, default-server, default_backend, \
        description, disabled, dispatch, email-alert, enabled, errorfile, errorfiles, errorloc, errorloc302, \
        errorloc303, external-check, filter, force-persist, from, fullconn, gid, grace, group, \
        h1-accept-payload-with-any-method, h1-case-adjust, h1-case-adjust-file, hard-stop-after, hash-type, \
        http-after-response add-header, http-after-response allow, http-after-response capture, \
        http-after-response del-header, http-after-response ot-group, http-after-response replace-header, \
        http-after-response replace-value, http-after-response set-header, http-after-response set-status, \
        http-after-response set-var, http-after-response set-var-fmt, http-after-response strict-mode, \
        http-after-response unset-var, http-check comment, http-check connect, http-check disable-on-404, \
        http-check expect, http-check send, http-check send-state, http-check set-var, http-check unset-var, \
        http-error, http-request add-acl, http-request add-header, http-request allow, http-request auth, \
        http-request cache-use, http-request capture, http-request del-acl, http-request del-header, \
        http-request del-map, http-request deny, http-request disable-l7-retry, http-request do-resolve, \
        http-request early-hint, http-request normalize-uri, http-request ot-group, http-request redirect, \
        http-request reject, http-request replace-header, http-request replace-path, \
        http-request replace-pathq, http-request replace-uri, http-request replace-value, http-request return, \
        http-request sc-inc-gpc, http-request sc-inc-gpc0, http-request sc-inc-gpc1, http-request sc-set-gpt, \
        http-request sc-set-gpt0, http-request send-spoe-group, http-request set-dst, \
        http-request set-dst-port, http-request set-header, http-request set-log-level, http-request set-map, \
        http-request set-mark, http-request set-method, http-request set-nice, http-request set-path, \
        http-request set-pathq, http-request set-priority-class, http-request set-priority-offset, \
        http-request set-query, http-request set-src, http-request set-src-port, http-request set-timeout, \
        http-request set-tos, http-request set-uri, http-request set-var, http-request set-var-fmt, \
        http-request silent-drop, http-request strict-mode, http-request tarpit, http-request track-sc, \
        http-request unset-var, http-request use-service, http-request wait-for-body, \
        http-request wait-for-handshake, http-response add-acl, http-response add-header, http-response allow, \
        http-response cache-store, http-response capture, http-response del-acl, http-response del-header, \
        http-response del-map, http-response deny, http-response ot-group, http-response redirect, \
        http-response replace-header, http-response replace-value, http-response return, \
        http-response sc-inc-gpc, http-response sc-inc-gpc0, http-response sc-inc-gpc1, \
        http-response sc-set-gpt, http-response sc-set-gpt0, http-response send-spoe-group, \
        http-response set-header, http-response set-log-level, http-response set-map, http-response set-mark, \
        http-response set-nice, http-response set-status, http-response set-tos, http-response set-var, \
        http-response set-var-fmt, http-response silent-drop, http-response strict-mode, \
        http-response track-sc, http-response unset-var, http-response wait-for-body, http-reuse, \
        http-send-name-header, httpclient.resolvers.id, httpclient.resolvers.prefer, httpclient.ssl.ca-file, \
        httpclient.ssl.verify, id, ignore-persist, insecure-fork-wanted, insecure-setuid-wanted, \
        issuers-chain-path, load-server-state-from-file, localpeer, log, log-format, log-format-sd, log-tag, \
        lua-load, lua-load-per-thread, lua-prepend-path, master-worker, max-keep-alive-queue, \
        max-session-srv-conns, maxcompcpuusage, maxcomprate, maxconn, maxconnrate, maxpipes, maxsessrate, \
        maxsslconn, maxsslrate, maxzlibmem, mode, monitor-net, monitor-uri, mworker-max-reloads, nbproc, \
        nbthread, no-memory-trimming, node, noepoll, noevports, nogetaddrinfo, nokqueue, nopoll, noreuseport, \
        nosplice, numa-cpu-mapping, option abortonclose, option accept-invalid-http-request, \
        option accept-invalid-http-response, option allbackups, option checkcache, option clitcpka, \
        option contstats, option disable-h2-upgrade, option dontlog-normal, option dontlognull, \
        option external-check, option forwardfor, option h1-case-adjust-bogus-client, \
        option h1-case-adjust-bogus-server, option http-buffer-request, option http-ignore-probes, \
        option http-keep-alive, option http-no-delay, option http-pretend-keepalive, option http-server-close, \
        option http-use-proxy-header, option http_proxy, option httpchk, option httpclose, option httplog, \
        option httpslog, option idle-close-on-response, option independent-streams, option ldap-check, \
        option log-health-checks, option log-separate-errors, option logasap, option mysql-check, \
        option nolinger, option originalto, option persist, option pgsql-check, option prefer-last-server, \
        option redis-check, option redispatch, option smtpchk, option socket-stats, option splice-auto, \
        option splice-request, option splice-response, option spop-check, option srvtcpka, \
        option ssl-hello-chk, option tcp-check, option tcp-smart-accept, option tcp-smart-connect, \
        option tcpka, option tcplog, option transparent, persist, pidfile, pp2-never-send-local, presetenv, \
        profiling.tasks, quiet, rate-limit, redirect, resetenv, retries, retry-on, server, server-state-base, \
        server-state-file, server-state-file-name, server-template, set-dumpable, set-var, set-var-fmt, setenv, \
        source, spread-checks, srvtcpka-cnt, srvtcpka-idle, srvtcpka-intvl, srvtimeout, \
        ssl-default-bind-ciphers, ssl-default-bind-ciphersuites, ssl-default-bind-curves, \
        ssl-default-bind-options, ssl-default-server-ciphers, ssl-default-server-ciphersuites, \
        ssl-default-server-options, ssl-dh-param-file, ssl-load-extra-del-ext, ssl-load-extra-files, \
        ssl-mode-async, ssl-propquery, ssl-provider, ssl-provider-path, ssl-skip-self-issued-ca, stats admin, \
        stats auth, stats enable, stats hide-version, stats http-request, stats maxconn, stats realm, \
        stats refresh, stats scope, stats show-desc, stats show-legends, stats show-modules, stats show-node, \
        stats socket, stats timeout, stats uri, stick match, stick on, stick store-request, \
        stick store-response, stick-table, strict-limits, tcp-check comment, tcp-check connect, \
        tcp-check expect, tcp-check send, tcp-check send-binary, tcp-check send-binary-lf, tcp-check send-lf, \
        tcp-check set-var, tcp-check unset-var, tcp-request connection, tcp-request content, \
        tcp-request inspect-delay, tcp-request session, tcp-response content, tcp-response inspect-delay, \
        thread-group, thread-groups, timeout check, timeout client, timeout client-fin, timeout connect, \
        timeout http-keep-alive, timeout http-request, timeout queue, timeout server, timeout server-fin, \
        timeout tarpit, timeout tunnel, tune.bufsize, tune.fail-alloc, tune.fd.edge-triggered, \
        tune.h2.header-table-size, tune.h2.initial-window-size, tune.h2.max-concurrent-streams, \
        tune.h2.max-frame-size, tune.idle-pool.shared, tune.listener.multi-queue, tune.lua.forced-yield, \
        tune.lua.maxmem, tune.lua.service-timeout, tune.lua.session-timeout, tune.lua.task-timeout, \
        tune.peers.max-updates-at-once, tune.pool-high-fd-ratio, tune.pool-low-fd-ratio, \
        tune.sched.low-latency, tune.ssl.cachesize, tune.ssl.capture-buffer-size, \
        tune.ssl.capture-cipherlist-size, tune.ssl.default-dh-param, tune.ssl.force-private-cache, \
        tune.ssl.hard-maxrecord, tune.ssl.keylog, tune.ssl.lifetime, tune.ssl.maxrecord, \
        tune.ssl.ssl-ctx-cache-size, tune.vars.check-max-size, tune.vars.global-max-size, \
        tune.vars.proc-max-size, tune.vars.reqres-max-size, tune.vars.sess-max-size, tune.vars.txn-max-size, \
        uid, ulimit-n, unique-id-format, unique-id-header, unix-bind, unsetenv, use-fcgi-app, use-server, \
        use_backend, user, zero-warning
        """
}
