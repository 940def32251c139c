import ApusConfiguration
import Base

extension BanRule {
    /// The kind of section that contains `ban`.
    enum ParentSection {
        case listener, route
        /// A listener with `protocol: tcp` or `udp`, which sees no requests.
        case layer4
    }

    private static let maxRules = 16
    private static let maxListEntries = 256
    private static let offenseCountingKeys = ["count", "within", "for", "max", "key"]

    /// Reads `ban`: a rule, or a list of them.
    static func readAll(_ section: ConfigurationSection, in parentSection: ParentSection) -> [Self] {
        guard let field = section.field("ban") else { return [] }
        return field.list(of: "rules", limit: maxRules).compactMap { read($0, in: parentSection) }
    }

    private static func read(_ field: ConfigurationValue, in parentSection: ParentSection) -> Self? {
        let keys: [ConfigurationKey] = parentSection == .route ? RouteKeys.ban : ListenerKeys.ban
        guard let section = ConfigurationSection(field, keys) else { return nil }
        var rule = Self()
        rule.exemptAddresses = section.field("except")?.addressRanges() ?? []
        if parentSection != .route {
            rule.blocklists =
                section.field("lists")?.list(of: "files and URLs", limit: maxRules).compactMap(IPBlocklistSource.read)
                ?? []
        }
        if parentSection == .layer4 { section.rejectKeys(notFor: .tcp) }
        guard section.field("counts") != nil || section.field("paths") != nil else {
            for key in offenseCountingKeys {
                section.field(key)?.reportError("the ban rule counts no offenses; add 'counts' or 'paths'")
            }
            _ = section.readOptional("key", Pool.HashKey.read)
            if field.mappingKeys == [] {
                field.reportError("the ban rule has no effect; add 'counts', 'paths' or 'lists'")
            }
            return rule
        }
        rule.readOffenseSettings(section)
        return rule
    }

    private mutating func readOffenseSettings(_ section: ConfigurationSection) {
        let statuses: ClosedRange<Int> = section.allowedStatuses(of: "counts")
        for field in section.field("counts")?.list(
            of: "refusals, failed_logins, requests and statuses",
            limit: Self.maxListEntries
        ) ?? [] {
            if let name = field.value.scalar, let offense = Offense(rawValue: LegacyConfigurationNames.resolve(name)) {
                field.report.rejectLegacyName(name, path: field.keyPath, at: field.location)
                offenses.insert(offense)
            } else if let range = field.statuses(in: statuses, or: Offense.allCases.map(\.rawValue)) {
                offendingStatuses.append(range)
            }
        }
        for field in section.field("paths")?.list(of: "paths", limit: Self.maxListEntries) ?? [] {
            guard let path = Route.Path.readMatchPath(field) else { continue }
            if path == "/" { field.reportError("matches all paths; write 'counts: requests' to count them all") }
            offendingPathPrefixes.append(path)
        }
        offenseThreshold = section.integer("count") ?? (section.field("counts") == nil ? 1 : offenseThreshold)
        window = section.duration("within") ?? window
        initialBanDuration = section.duration("for") ?? initialBanDuration
        maxBanDuration = section.duration("max") ?? max(maxBanDuration, initialBanDuration)
        if maxBanDuration < initialBanDuration {
            section.field("max")?.reportError("must not be shorter than 'for'; increase 'max' or decrease 'for'")
        }
        clientKey = section.readOptional("key", Pool.HashKey.read).flatMap { $0 == .clientIP ? nil : $0 }
        if clientKey == .path {
            section.field("key")?.reportError(
                "a ban keyed by path would block that path for all clients; use a header or a cookie"
            )
        }
    }
}

extension IPBlocklistSource {
    fileprivate static func read(_ field: ConfigurationValue) -> Self? {
        guard case .mapping = field.value else {
            guard field.value.scalar?.contains("://") == true else { return readFile(field) }
            return field.parseHTTPURL(expecting: "the URL of a list of addresses").map {
                .url(remoteListSettings($0.text, of: field))
            }
        }
        guard let section = ConfigurationSection(field, ListenerKeys.blocklist),
            let url = section.requiredField("url", hintIfMissing: "the blocklist's URL")?.parseHTTPURL(
                expecting: "the URL of a list of addresses"
            )
        else { return nil }
        var list = remoteListSettings(url.text, of: field)
        list.pollInterval = section.duration("interval") ?? list.pollInterval
        list.requestHeaders = section.read("headers", default: []) { $0.parseHeaderLines(for: .listFetch) }
        return .url(list)
    }

    /// Returns the settings for fetching a blocklist URL; it is polled hourly, the shortest interval Spamhaus allows.
    private static func remoteListSettings(_ url: String, of field: ConfigurationValue) -> Pool.RemoteList {
        var list = Pool.RemoteList(url: url)
        list.hide(field.report.secretTracker.secrets)
        // Set `startup=true` so that CrowdSec returns its full blocklist. Otherwise it returns only the changes since
        // the API key's last request, and nodes that share a key would miss some.
        let parts = url.split(separator: "?", maxSplits: 1)
        if parts.first?.hasSuffix("/decisions/stream") == true {
            let parameters = parts.dropFirst().flatMap { $0.split(separator: "&") }.filter { !$0.hasPrefix("startup=") }
            list.url = "\(parts[0])?" + (["startup=true"] + parameters).joined(separator: "&")
        }
        (list.pollInterval, list.timeout, list.maxResponseBytes) = (.seconds(3_600), .seconds(30), maxListBytes)
        return list
    }

    private static func readFile(_ field: ConfigurationValue) -> Self? {
        guard let path = field.absolutePath(of: "a blocklist file, or a URL") else { return nil }
        field.report.deferCheck(file: .blocklist(path), at: field)
        return .file(path)
    }
}
