import ApusConfiguration
import Base

extension Pool.RemoteList {
    /// Parses the settings of a list that is fetched from a URL; nil without a valid URL.
    ///
    /// Reports an error if a setting such as `interval` or `timeout` is given without `url`.
    static func read(_ section: ConfigurationSection) -> Self? {
        let presentFields = PoolKeys.urlList.compactMap { section.field($0.name) }
        guard !presentFields.isEmpty else { return nil }
        let expected = "the URL of a list of backends, such as https://a.example/web"
        let url = section.field("url")?.parseHTTPURL(expecting: expected)
        var list = Self(url: url?.text ?? "")
        list.hide(section.field.report.secretTracker.secrets)
        list.pollInterval = section.duration("interval") ?? list.pollInterval
        list.timeout = section.duration("timeout") ?? list.timeout
        list.maxResponseBytes = section.size("max_size") ?? list.maxResponseBytes
        list.requestHeaders = section.read("headers", default: []) { $0.parseHeaderLines(for: .listFetch) }
        list.tls = section.read("tls", default: list.tls) { Pool.TLS.read($0, backends: []) }
        if list.tls.usesRequestHostForSNI {
            section.field("tls")?.reportError("a backend list cannot use ${host}; set 'server_name' to a fixed name")
        }
        guard section.field("url") != nil else {
            for field in presentFields { field.reportError("applies only to a list at a URL; remove it, or add 'url'") }
            return nil
        }
        guard let url else { return nil }
        if !url.isHTTPS {
            section.field("tls")?.reportError("has no effect with an http:// URL; use https:// or remove 'tls'")
        }
        return list
    }

    /// Removes secrets from the display name, and adds a short checksum so that different paths keep different names.
    mutating func hide(_ secrets: Secrets) {
        let redacted: String = secrets.redact(displayName)
        guard redacted != displayName else { return }
        displayName = "\(redacted)#\(String(HashMixer.hash(displayName) & 0xFF_FFFF, radix: 16))"
    }
}

extension Pool {
    /// Gives unique display names to remote backend lists whose URLs differ only in query values.
    mutating func disambiguateRemoteListNames() {
        var counts: [String: Int] = [:]
        for (index, source) in backendSources.enumerated() {
            guard case .url(var list) = source.kind else { continue }
            let count = counts[list.displayName, default: 0] + 1
            counts[list.displayName] = count
            if count > 1 { list.displayName += " (\(count))" }
            backendSources[index].kind = .url(list)
        }
    }
}
