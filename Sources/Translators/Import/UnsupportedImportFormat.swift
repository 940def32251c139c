/// A proxy whose configuration cannot be imported, but resembles that of nginx or Envoy.
enum UnsupportedImportFormat: String {
    case caddy = "Caddy"
    case traefik = "Traefik"

    private static let caddyDirectives: Set<Substring> = [
        "reverse_proxy", "file_server", "php_fastcgi", "respond", "redir", "handle", "handle_path", "encode", "tls",
    ]
    private static let traefikKeys: Set = [
        "routers", "middlewares", "loadbalancer", "entrypoints", "certificatesresolvers",
    ]

    /// Detects the product from directives or keys that no supported product has.
    static func detect(_ text: String) -> Self? {
        let resembled = ImportSourceFormat.detect(text)
        let code = text.lazyLines.lazy.map { $0.prefix { $0 != "#" } }
        let words = code.map { $0.split(whereSeparator: \.isWhitespace) }
        let hasNginxDirectives = resembled == .nginx && words.contains { $0.last { $0 != "}" }?.last == ";" }
        guard resembled != .haproxy, !hasNginxDirectives else { return nil }
        let lines: [Substring] = Array(code)
        let names = Set(lines.flatMap { $0.lowercased().split { !$0.isLetter && $0 != "_" } }.map(String.init))
        let envoyKeys = ["static_resources", "staticresources", "filter_chains", "virtual_hosts", "load_assignment"]
        guard names.isDisjoint(with: envoyKeys) else { return nil }
        if words.contains(where: { $0.first.map(caddyDirectives.contains) ?? false }) { return .caddy }
        guard resembled != .nginx else { return nil }
        if names.isSuperset(of: ["apps", "servers", "handler"]) { return .caddy }
        let hasProviders = lines.contains { $0.hasPrefix("providers:") || $0.hasPrefix("[providers") }
        return hasProviders || !names.isDisjoint(with: traefikKeys) ? .traefik : nil
    }
}
