// nginx directives that need no equivalent, grouped by reason.

extension NginxDirectiveTable {
    static let sharedStateReason = "Apus nodes share backend state by gossip"
    static let idleConnectionReason = "only affects when idle connections are closed"
    private static let processManagementReason = "systemd and Apus manage processes, users and runtime files"
    private static let bufferSizingReason = "Apus grows its buffers and tables as needed"
    private static let kernelIOReason = "only tunes kernel I/O"
    private static let loggingReason = "Apus writes relevant events to the node's log"
    private static let tlsDefaultsReason = "Apus follows Mozilla's TLS recommendations, with session resumption"
    private static let fileServingReason = "only tunes static file serving"
    private static let obsoleteBrowserReason = "only affects obsolete browsers"
    private static let bufferingReason = "Apus sizes its response buffers itself and keeps them in memory"

    static let unneededDirectiveRules: [String: DirectiveImportRule] = Dictionary(
        uniqueKeysWithValues: unneededDirectivesByReason.flatMap { reason, names in
            names.split(separator: " ").map { (String($0), DirectiveImportRule.unneeded(reason)) }
        }
    )

    private static let unneededDirectivesByReason: [(String, String)] = [
        (
            processManagementReason,
            """
            accept_mutex accept_mutex_delay daemon debug_connection debug_points env epoll_events load_module \
            lock_file master_process multi_accept pcre_jit pid thread_pool timer_resolution use user \
            worker_aio_requests worker_connections worker_cpu_affinity worker_priority worker_processes \
            worker_rlimit_core worker_rlimit_nofile working_directory
            """
        ),
        (
            bufferSizingReason,
            """
            client_body_buffer_size client_body_in_file_only client_body_in_single_buffer client_body_temp_path \
            client_header_buffer_size connection_pool_size fastcgi_temp_path grpc_buffer_size map_hash_bucket_size \
            map_hash_max_size proxy_headers_hash_bucket_size proxy_headers_hash_max_size \
            proxy_temp_path referer_hash_bucket_size referer_hash_max_size request_pool_size scgi_temp_path \
            server_names_hash_bucket_size server_names_hash_max_size subrequest_output_buffer_size \
            types_hash_bucket_size types_hash_max_size uwsgi_temp_path variables_hash_bucket_size \
            variables_hash_max_size
            """
        ),
        (
            bufferingReason,
            """
            proxy_buffer_size proxy_buffers proxy_busy_buffers_size proxy_max_temp_file_size \
            proxy_temp_file_write_size
            """
        ),
        (
            kernelIOReason,
            """
            aio aio_write directio directio_alignment output_buffers postpone_output postpone_gzipping read_ahead \
            send_lowat sendfile sendfile_max_chunk tcp_nodelay tcp_nopush proxy_send_lowat proxy_socket_keepalive \
            grpc_socket_keepalive http2_chunk_size http2_body_preread_size http2_pool_size http2_recv_buffer_size \
            http2_streams_index_size
            """
        ),
        (
            idleConnectionReason,
            """
            keepalive_disable lingering_close lingering_time \
            lingering_timeout reset_timedout_connection http2_idle_timeout http2_max_concurrent_pushes \
            http2_max_field_size http2_max_header_size http2_max_requests \
            http2_recv_timeout
            """
        ),
        (
            loggingReason,
            """
            limit_conn_log_level limit_req_log_level \
            log_not_found log_subrequest open_log_file_cache rewrite_log uninitialized_variable_warn
            """
        ),
        (
            tlsDefaultsReason,
            """
            ssl_buffer_size ssl_dhparam ssl_ocsp_cache ssl_ocsp_responder ssl_prefer_server_ciphers ssl_session_cache \
            ssl_session_ticket_key ssl_session_timeout ssl_stapling_file ssl_stapling_responder \
            ssl_stapling_verify proxy_ssl_session_reuse grpc_ssl_session_reuse
            """
        ),
        (
            fileServingReason,
            """
            autoindex_exact_size autoindex_format autoindex_localtime create_full_put_path dav_access \
            min_delete_depth mp4_buffer_size mp4_max_buffer_size mp4_start_key_frame open_file_cache \
            open_file_cache_errors open_file_cache_events open_file_cache_min_uses open_file_cache_valid
            """
        ),
        (
            obsoleteBrowserReason,
            """
            ancient_browser ancient_browser_value modern_browser modern_browser_value msie_padding http2_push \
            http2_push_preload
            """
        ),
        ("only tunes compression", "gzip_buffers gzip_hash gzip_no_buffer gzip_window"),
        ("Apus responses reveal no server name or version", "server_tokens"),
    ]
}
