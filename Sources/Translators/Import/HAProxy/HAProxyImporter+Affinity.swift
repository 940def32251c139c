import ConfigurationReader

// Imports stick rules, and cookies that several backends share.
extension HAProxyImporter {
    func readStickRule(_ section: HAProxySection, among sections: [HAProxySection], _ pool: inout ImportedConfig.Pool) {
        // HAProxy uses the first rule that finds an entry.
        guard let stick = section.lines.first(where: { ["stick on", "stick match"].contains($0.keyword) }),
            pool.settings["sticky"] == nil, section.singleWriterLine == nil
        else { return }
        stick.receipt.consume()
        func report(_ severity: ImportDiagnostic.Severity, _ advice: String) {
            pool.comments.append(diagnostics.add(severity, stick.text, at: stick.position, advice))
        }
        let fetch: HAProxySampleFetch = HAProxySampleFetch(stick.arguments.first ?? "")
        let key: Setting?
        switch fetch.requestAttribute {
        case .client: key = "client_ip"
        case _ where section.listenerKind == .tcp: key = nil
        case .cookie(let name): return pool.settings["sticky.app_cookie.name"] = .text(name)
        case .header(let name) where section.learnedHeader == name:
            _ = section.allLines(withKeyword: "stick store-response")
            diagnostics.addGeneral(ImportedConfig.Pool.appHeaderDifference)
            return pool.settings["sticky.app_header.name"] = .text(name)
        case .header(let name): key = ["header": .text(name)]
        case .query(let name): key = .text("${query:\(name)}")
        default:
            key = HAProxyFormatTranslator.translateFormatString(
                "%[\(stick.arguments.first ?? "")]",
                using: mapTranslator
            ).map { .text($0) }
        }
        guard let key else { return report(.notImported, "unsupported key: set sticky.table") }
        let owner: String = stick.word(after: "table") ?? section.name
        let table: HAProxyLine? = ([section] + sections).lazy.filter { $0.name == owner }.compactMap {
            $0.lastLine(withKeyword: "stick-table")
        }.first
        let ttl: Setting? = table?.word(after: "expire").flatMap {
            DirectiveValueConverter.haproxyDuration.convert([$0])
        }
        pool.settings["sticky.table.key"] = key
        pool.settings["sticky.table.ttl"] = ttl ?? "24h"
        pool.settings["sticky.table.limit"] = table?.word(after: "size").flatMap(UnitConverter.parseSize).map {
            .text("\($0)")
        }
        SettingRangeAdjuster(diagnostics: diagnostics, position: (table ?? stick).position).adjustStickyTable(of: &pool)
        if ttl == nil { report(.changed, "Apus forgets a key that is unused for sticky.table.ttl") }
        if table?.word(after: "len") != nil { report(.changed, "keys are not truncated to the table's len") }
        if owner != section.name {
            report(.changed, "each pool has its own table, so a key may reach another server in another pool")
        }
        if pool.settings["algorithm"] == "least_connections" {
            report(.changed, "Apus places new keys by hash, not by load")
        }
        if fetch.requestAttribute != .host, fetch.converters.contains("lower") {
            report(.changed, "keys are case-sensitive")
        }
    }

    /// The servers' names for a cookie that other backends use too, or nil if they need none.
    ///
    /// HAProxy identifies a server across backends by its cookie value, and Apus by its name.
    func namesForSharedCookie(of section: HAProxySection, _ servers: [HAProxyServer]) -> [String]? {
        guard let cookie = section.lastLine(withKeyword: "cookie")?.arguments.first,
            let namesByValue = serverNamesBySharedCookie[cookie]
        else { return nil }
        let names: [String] = servers.map { $0.options["cookie"].flatMap { namesByValue[$0] } ?? $0.name }
        return Set(names).count == names.count && servers.allSatisfy { $0.line.keyword == "server" } ? names : nil
    }

    static func serverNamesBySharedCookie(in sections: [HAProxySection]) -> [String: [String: String]] {
        var sharing: [String: [HAProxySection]] = [:]
        for section in sections where section.hasServers {
            guard let name = section.lines.last(where: { $0.words[0] == "cookie" })?.arguments.first else { continue }
            sharing[name, default: []].append(section)
        }
        return sharing.filter { $0.value.count > 1 }.mapValues { sections in
            let pairs: [(String, String)] = sections.flatMap(\.lines).compactMap { line in
                guard line.words[0] == "server", let value = line.word(after: "cookie") else { return nil }
                return line.arguments.first.map { (value, $0) }
            }
            return Dictionary(pairs) { first, _ in first }
        }
    }
}

extension HAProxySection {
    /// The header whose values the section learns from responses and looks up in requests.
    var learnedHeader: String? {
        let stores: [HAProxyLine] = lines.filter { $0.keyword == "stick store-response" }
        guard stores.count == 1, let match = lines.first(where: { ["stick on", "stick match"].contains($0.keyword) }),
            case .header(let name)? = HAProxySampleFetch(match.arguments.first ?? "").requestAttribute
        else { return nil }
        let stored: HAProxySampleFetch = HAProxySampleFetch(stores[0].arguments.first ?? "")
        return stored.name.hasSuffix("hdr") && stored.argument.lowercased() == name ? name : nil
    }
}
