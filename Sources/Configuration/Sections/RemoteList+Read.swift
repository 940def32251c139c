extension Pool.RemoteList {
    /// The configuration keys that apply only to lists fetched from a URL.
    static let keys = ["url", "interval", "timeout", "max_size", "headers", "tls"]

    private static let intervalRange = Duration.milliseconds(100)...(.seconds(86_400))
    private static let sizeRange = 1 << 10...4 << 20

    /// Parses the URL settings of a `backends` entry; nil without a valid URL.
    ///
    /// Reports these keys if `url` is missing.
    static func read(_ section: Section) -> Self? {
        let given = keys.compactMap { section.field($0) }
        guard !given.isEmpty else { return nil }
        let expected = "the URL of a list of backends, such as https://a.example/web"
        let url = section.field("url")?.webURL(expecting: expected)
        var list = Self(url: url?.text ?? "")
        list.interval = section.read("interval", default: list.interval) { $0.duration(in: intervalRange) }
        list.timeout = section.read("timeout", default: list.timeout) { $0.duration(in: .timeouts) }
        list.maxSize = section.read("max_size", default: list.maxSize) { $0.size(in: sizeRange) }
        list.headers = section.read("headers", default: []) { $0.headerLines(for: .listFetch) }
        list.tls = section.read("tls", default: list.tls) { Pool.TLS.read($0, backends: []) }
        if list.tls.usesRequestHostForSNI {
            section.field("tls")?.fail("a backend list cannot use ${host}; set 'server_name' to a fixed name")
        }
        guard section.field("url") != nil else {
            for field in given { field.fail("applies only to a list at a URL; remove it, or add 'url'") }
            return nil
        }
        guard let url else { return nil }
        if !url.isHTTPS {
            section.field("tls")?.fail("has no effect with an http:// URL; use https:// or remove 'tls'")
        }
        return list
    }
}

extension Pool {
    /// Gives unique names to lists whose URLs differ only in query values.
    mutating func disambiguateRemoteListNames() {
        var counts: [String: Int] = [:]
        for (index, source) in sources.enumerated() {
            guard case .url(var list) = source.kind else { continue }
            let count = counts[list.name, default: 0] + 1
            counts[list.name] = count
            if count > 1 { list.name += " (\(count))" }
            sources[index].kind = .url(list)
        }
    }
}
