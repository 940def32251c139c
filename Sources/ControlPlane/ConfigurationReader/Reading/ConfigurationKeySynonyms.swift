/// Maps other proxies' configuration keys to Apus keys, for hints.
enum ConfigurationKeySynonyms {
    /// Candidate Apus keys for each key of another proxy; the first one valid in the section is suggested.
    private static let apusKeysByForeignKey: [String: [String]] = [
        "auth_basic": ["basic_auth"], "auth_request": ["forward_auth"],
        "backend": ["pool", "backends", "pools"], "backends": ["pools"], "balance": ["algorithm"],
        "bind": ["address", "listeners"], "clusters": ["pools"], "default_backend": ["pool"], "dns": ["resolver"],
        "endpoints": ["backends"], "entrypoints": ["listeners"], "frontend": ["listeners"], "frontends": ["listeners"],
        "hosts": ["backends", "host"], "lb_policy": ["algorithm"], "listen": ["address", "listeners"],
        "location": ["routes", "path_prefix"], "locations": ["routes"], "maxconn": ["max_connections"],
        "nameserver": ["servers"], "nameservers": ["servers"], "proxy_pass": ["pool"], "rules": ["routes"],
        "server": ["backends", "listeners"],
        "server_name": ["host"], "servers": ["backends", "pools"], "services": ["pools"], "ssl": ["tls"],
        "targets": ["backends"], "tracing": ["traces"],
        "upstream": ["pool", "backends", "pools"], "upstreams": ["backends", "pools"],
        "use_backend": ["pool"],
    ]

    /// The Apus equivalent of a key, among the keys of a section.
    static func equivalentKey(for unknownKey: String, among keys: [String]) -> String? {
        apusKeysByForeignKey[unknownKey.lowercased()]?.first(where: keys.contains)
    }
}
