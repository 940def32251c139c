/// The arguments that the translation of a directive consumes; all others are reported.
///
/// A syntax is the number of leading arguments, followed by the options: `flag`, `name=` for `name=VALUE`, `name:N` for
/// an option with N values, `name:*` for one that takes all remaining words, `#` for any number, and `*` for any word
/// without `=`. A count of `*` consumes all arguments. A directive without a syntax has one argument.
struct ArgumentSyntax {
    static let oneArgument: Self = Self()

    private let count: Int
    private var valueCountsByOption: [Substring: Int] = [:]

    init(_ text: String = "1") {
        let words: [Substring] = text.split(separator: " ")
        count = Int(words[0]) ?? .max
        for option in words.dropFirst().map({ $0.split(separator: ":") }) {
            valueCountsByOption[option[0]] = option.count == 1 ? 0 : Int(option[1]) ?? .max
        }
    }

    /// Returns the arguments that are left over, or none if the rule does not translate the directive.
    func unread(of arguments: [String], under rule: DirectiveImportRule?) -> [String] {
        guard arguments.count > count else { return [] }
        switch rule?.resolved(forArguments: arguments) {
        case .handled, .mappedKey: break
        default: return []
        }
        var rest: ArraySlice<String> = arguments.dropFirst(count)
        var unread: [String] = []
        while let word = rest.popFirst() {
            let names: [Substring] =
                word.firstIndex(of: "=").map { [word[...$0]] } ?? [word[...], Int(word) == nil ? "*" : "#"]
            let values: Int? = names.lazy.compactMap { valueCountsByOption[$0] }.first
            if let values { rest = rest.dropFirst(values) } else { unread.append(word) }
        }
        return unread
    }

    private static func table(_ rows: KeyValuePairs<String, String>) -> [String: Self] {
        Dictionary(
            uniqueKeysWithValues: rows.flatMap { row in
                row.key.split(separator: ", ").map { (String($0), Self(row.value)) }
            }
        )
    }

    static let nginx: [String: Self] = table([
        "http, stream, events, types, internal, break, least_conn, ip_hash, fair, ntlm": "0",
        "location, map, geo, set, split_clients, return, proxy_set_header, grpc_set_header, auth_request_set": "2",
        "proxy_redirect, proxy_cookie_path, proxy_cookie_domain, proxy_bind, grpc_bind, limit_conn, expires": "2",
        "large_client_header_buffers, error_log, auth_jwt_key_file": "2",
        "if, server_name, index, try_files, error_page, limit_except, valid_referers, log_format": "*",
        "proxy_cache_valid, proxy_cache_bypass, proxy_no_cache": "*", "proxy_cache_methods": "0 GET HEAD POST",
        "proxy_cache_use_stale": "0 off error timeout invalid_header updating "
            + "http_403 http_404 http_429 http_500 http_502 http_503 http_504",
        "gzip_types, charset_types": "*", "dav_methods, image_filter": "0 off",
        "listen": "1 ssl default_server default proxy_protocol udp ipv6only= http2 quic reuseport deferred bind "
            + "backlog= fastopen= rcvbuf= sndbuf= so_keepalive=",
        "server": "1 weight= max_conns= backup down drain max_fails= fail_timeout= slow_start= service= resolve",
        "rewrite": "2 last break redirect permanent", "add_header": "2 always", "access_log": "2 buffer= flush=",
        "limit_req": "0 zone= burst= delay= nodelay", "limit_req_zone": "1 zone= rate= sync",
        "limit_conn_zone": "1 zone=", "fastcgi_param": "2 if_not_empty",
        "ssl_protocols, proxy_ssl_protocols": "0 TLSv1.2 TLSv1.3", "ssl_verify_client": "0 on off optional",
        "proxy_next_upstream, grpc_next_upstream": "0 on off error timeout non_idempotent "
            + "http_403 http_404 http_429 http_500 http_502 http_503 http_504",
        "health_check": "0 interval= fails= passes= port= uri= match= udp", "resolver": "0 * valid= ipv6=",
        "hash": "1 consistent", "random": "0 two least_conn least_time=", "queue": "1 timeout=",
        "sticky": "2 create= lookup= zone= timeout= header sync expires= domain= path= samesite= httponly secure",
        "auth_jwt": "1 token=",
        "gzip_static, zstd_static": "0 on off",
    ])

    /// The syntaxes of HAProxy keywords, where `http-*` stands for the three HTTP rule sets.
    ///
    /// The options of `bind` and `server` lines have their own tables.
    static let haproxy: [String: Self] = table([
        "acl, bind, server, default-server, server-template, source, compression type, option httpchk, log-format": "*",
        "tcp-request connection, tcp-request session, tcp-request content, http-check expect, tcp-check expect": "*",
        "http-* set-header, http-* add-header, http-* replace-header, http-* replace-value": "*",
        "errorfile, errorloc, errorloc302, errorloc303, option smtpchk, no": "2", "errorfiles": "1 #",
        "http-error": "0 status:1 errorfile:1 file:1 content-type:1", "ssl-load-extra-files": "0 all none bundle key",
        "option httplog, option tcplog, option tcp-check, option redis-check, option ldap-check, stats enable": "0",
        "option allbackups, option abortonclose, option http-buffer-request, option external-check": "0",
        "block, http-* allow, http-* reject, http-* silent-drop, http-* del-query": "0 \(condition)",
        "monitor, use_backend, use-server, reqadd, rspadd, reqdel, reqidel, rspdel, rspidel": "1 \(condition)",
        "http-* set-path, http-* set-pathq, http-* set-uri, http-* set-query, http-* set-status": "1 \(condition)",
        "http-* set-var, http-* set-src, http-* use-service, http-* cache-use, http-* cache-store": "1 \(condition)",
        "reqrep, reqirep, http-* replace-path, http-* replace-pathq, http-* replace-uri": "2 \(condition)",
        "http-* del-header": "1 -m:1 \(condition)", "http-* auth": "0 realm:1 \(condition)",
        "http-* track-sc0, http-* track-sc1, http-* track-sc2": "1 table:1 \(condition)",
        "stick store-response, stick on, stick match, stick store-request": "1 table:1",
        "redirect, http-* redirect": "0 location:1 prefix:1 scheme:1 code:1 drop-query append-slash ignore-empty "
            + "set-cookie:1 clear-cookie:1 \(condition)",
        "http-* deny, http-* tarpit, http-* return": "0 status:1 deny_status:1 content-type:1 string:1 lf-string:1 "
            + "file:1 lf-file:1 errorfile:1 default-errorfiles hdr:2 \(condition)",
        "http-check disable-on-404": "0", "balance": "1 whole path-only len:1 depth:1 check_post use_domain_only",
        "hash-type": "1 sdbm djb2 wt6 crc32 avalanche",
        "cookie":
            "1 insert rewrite prefix indirect nocache httponly secure dynamic domain:1 maxidle:1 maxlife:1 attr:1",
        "stick-table": "0 type:1 len:1 size:1 expire:1 store:1 peers:1 srvkey:1 nopurge",
        "retry-on": "0 # none conn-failure empty-response 0rtt-rejected all-retryable-errors",
        "compression algo": "0 gzip identity", "option forwardfor": "0 header:1 except:1 if-none",
        "option mysql-check, option pgsql-check": "0 user:1 post-41",
        "http-check send": "0 meth:1 uri:1 ver:1 hdr:2 comment:1",
        "tcp-check send, tcp-check send-binary": "1 comment:1",
        "http-check connect, tcp-check connect": "0 default port:1 addr:1 send-proxy ssl sni:1 linger comment:1",
        "log": "1 format:1 daemon user local0 local1 local2 local3 local4 local5 local6 local7 debug info notice",
    ])
    private static let condition: String = "if:* unless:*"
}
