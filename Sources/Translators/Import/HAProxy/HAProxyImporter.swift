import Base
import ConfigurationReader

/// Imports HAProxy configuration files.
final class HAProxyImporter {
    let environment: any ConfigurationEnvironment
    let diagnostics: ImportDiagnosticCollector
    /// The configuration imported so far.
    var importedConfig = ImportedConfig()
    /// The `backend` sections, and `listen` sections with servers, by name.
    var backendSectionsByName: [String: HAProxySection] = [:]
    var globalSection = HAProxySection(
        kind: "global",
        name: "",
        arguments: [],
        position: FilePosition(file: "", line: 1)
    )
    /// The sections that are imported, with their defaults and with variables inlined.
    private(set) var resolvedSections: [HAProxySection] = []
    /// The users of each `userlist`, by its name.
    var userlistsByName: [String: HAProxyUserlist] = [:]
    /// The lines of each `http-errors` section, by its name.
    private(set) var errorGroupsByName: [String: [HAProxyLine]] = [:]
    /// All sections with their defaults, before variables are inlined.
    private(set) var writtenSections: [HAProxySection] = []
    /// The lowercase first arguments, such as header names, of the fetches in rules that protect or route requests.
    private(set) lazy var argumentsOfAccessRules: Set<String> = Set(
        resolvedSections.flatMap { section in
            section.lines.filter { $0.isProtection || $0.words[0] == "use_backend" }.flatMap {
                $0.textWithACLDefinitions(of: section).lowercased().split(separator: "(").dropFirst()
            }
        }.map { String($0.prefix { $0 != ")" && $0 != "," }) }
    )
    /// For each cookie name that several backends use, the name of the first server with each cookie value.
    private(set) lazy var serverNamesBySharedCookie: [String: [String: String]] = Self.serverNamesBySharedCookie(
        in: resolvedSections
    )
    /// The text of all HAProxy ACL conditions that test cookies.
    private(set) var textOfLinesTestingCookies = ""
    /// The Apus `maps` entries that are generated for HAProxy format strings and conditions.
    private(set) lazy var mapTranslator = HAProxyMapTranslator(
        readMapFile: { [unowned self] in readLines(of: $0) },
        fileExists: { [unowned self] in $0.hasPrefix("/") && (try? environment.readFile(at: $0)) != nil }
    )

    init(environment: any ConfigurationEnvironment, diagnostics: ImportDiagnosticCollector) {
        self.environment = environment
        self.diagnostics = diagnostics
    }

    func importConfig(of files: [SourceFile]) throws(Importer.Failure) -> ImportedConfig {
        var sections: [HAProxySection] = omittingDisabledProxies(try Self.parseSections(of: files))
        for section in sections where section.kind == "userlist" {
            userlistsByName[section.name] = HAProxyUserlist(section)
        }
        for section in sections where section.kind == "http-errors" {
            errorGroupsByName[section.name] = section.allLines(withKeyword: "errorfile")
        }
        for section in sections where section.kind == "global" { globalSection.lines += section.lines }
        if let first = files.first { globalSection.position.file = first.name }
        importedConfig.comments += reportUnsupportedDirectives(globalSection)
        files.forEach(reportConditionalBlocks)
        reportApproximations(in: sections)
        sections = inheritingDefaults(sections)
        writtenSections = sections
        for section in sections { _ = section.allLines(withKeyword: "stick-table") }
        sections = sections.map { expandingEnvironmentVariables($0.withoutNegatedOptions.withVariablesInlined) }
        sections = sections.map { $0.withInferredMode(among: sections) }
        resolvedSections = sections
        textOfLinesTestingCookies = sections.flatMap(\.lines).filter {
            $0.text.contains("cook") && !["cookie", "server"].contains($0.keyword)
        }
        .map(\.text).joined(separator: "\n")
        let hasFrontends = sections.contains { $0.kind == "frontend" || $0.kind == "listen" }
        for section in sections where ["backend", "listen", ""].contains(section.kind) {
            if section.isDisabled {
                backendSectionsByName[section.name] = section
                continue
            }
            guard section.kind == "backend" || section.hasServers else {
                if section.kind.isEmpty { importedConfig.comments += reportUnsupportedDirectives(section) }
                continue
            }
            backendSectionsByName[section.name] = section
            // An HAProxy backend without servers needs no pool, because the routes that use it respond with 503.
            if section.hasServers || !hasFrontends {
                readPool(section, among: sections)
            } else {
                importedConfig.comments += reportUnsupportedDirectives(section)
            }
        }
        for section in sections where ["frontend", "listen"].contains(section.kind) && !section.isDisabled {
            readFrontend(section)
        }
        readOtherSections(sections)
        for section in sections where section.kind == "cache" { reportCacheLines(of: section) }
        recordIsolatedGroups(of: sections)
        readGlobalSettings(sections)
        readLogFormat(sections)
        importedConfig.add(maps: mapTranslator.mapsByName)
        importedConfig.reportMatchDifferences(diagnostics, sourceProxyName: "HAProxy")
        let headerFetch = compiledOnce(#/(?i)(?:^|[^f])hdr(?:_\w+)?\((?!host\))/#)
        if sections.flatMap(\.lines).contains(where: { $0.text.contains("hdr") && $0.text.contains(headerFetch) }) {
            diagnostics.addGeneral(
                "Apus reads a custom header as one value; HAProxy's hdr() splits it into comma-separated elements."
            )
        }
        diagnostics.report(unread: sections.filter { !$0.isDisabled }.flatMap(\.unread))
        return importedConfig
    }

    /// Reads the `resolvers` sections, and reports the kinds of section that have no equivalent.
    private func readOtherSections(_ sections: [HAProxySection]) {
        for section in sections
        where !["frontend", "listen", "backend", "defaults", "global", "userlist", "http-errors", "cache", ""].contains(
            section.kind
        ) {
            if section.kind == "fcgi-app", section.lines.contains(where: \.receipt.isConsumed) { continue }
            if section.kind == "resolvers" {
                readResolvers(section)
                continue
            }
            let text = "\(section.kind) \(section.name)"
            let advice =
                section.kind == "peers"
                ? "cluster nodes discover each other by gossip: see apus-cluster(7)" : "has no equivalent"
            importedConfig.comments.append(diagnostics.add(.notImported, text, at: section.position, advice))
        }
    }

    /// Prepends to each section the lines of its `defaults`.
    private func inheritingDefaults(_ sections: [HAProxySection]) -> [HAProxySection] {
        var defaults: [HAProxyLine] = []
        var named: [String: [HAProxyLine]] = [:]
        return sections.compactMap { section in
            var section = section
            let from = section.arguments.firstIndex(of: "from").flatMap { index in
                section.arguments.indices.contains(index + 1) ? named[section.arguments[index + 1]] : nil
            }
            if section.kind == "defaults" {
                importedConfig.comments += reportUnsupportedDirectives(section)
                defaults = (from ?? []) + section.lines
                named[section.name] = defaults
                return nil
            }
            guard ["frontend", "listen", "backend"].contains(section.kind) else { return section }
            section.nonInheritedLines = section.lines
            section.lines = (from ?? defaults).filter { !section.isDisabled || $0.words[0] == "mode" } + section.lines
            return section
        }
    }

    /// Expands the environment variables in a section's conditions, if they are set.
    private func expandingEnvironmentVariables(_ section: HAProxySection) -> HAProxySection {
        var section = section
        for (index, line) in section.lines.enumerated() where line.text.utf8.contains(UInt8(ascii: "$")) {
            let condition = line.words.lastIndex { $0 == "if" || $0 == "unless" }
            guard let start = line.keyword == "acl" ? 2 : condition, start < line.words.count else { continue }
            section.lines[index] = line.changingWords(from: start) { word in
                word.replacing(compiledOnce(#/\$\{env:(\w+)\}/#)) {
                    environment.environmentVariable(String($0.output.1)) ?? String($0.output.0)
                }
            }
        }
        return section
    }

    // MARK: Unsupported directives

    /// Reports the section's lines that are not imported exactly, except inherited ones.
    ///
    /// Returns comments for the output.
    func reportUnsupportedDirectives(_ section: HAProxySection) -> [String] {
        let lines = section.nonInheritedLines ?? section.lines
        return diagnostics.recordAndMakeYAMLComments(
            for: lines.compactMap {
                DirectiveImportRule.diagnostic(
                    for: section.kind == "global"
                        ? HAProxyKeywordTable.rule(for: $0.keyword) : HAProxyKeywordTable.proxyRule(for: $0),
                    directive: $0.text,
                    arguments: $0.arguments,
                    at: $0.position
                )
            }
        )
    }

    /// The Apus settings for those HAProxy directives in the section that map directly to a setting.
    func directlyMappedSettings(for targetSection: DirectiveImportRule.TargetSection, in section: HAProxySection)
        -> Settings
    {
        var settings = Settings()
        for line in section.lines {
            guard
                case .mappedKey(targetSection, let path, let conversion)? = HAProxyKeywordTable.rule(for: line.keyword)
            else {
                continue
            }
            line.receipt.consume()
            switch conversion.convert(line.arguments) {
            case .mapping(let inner)?: for entry in inner.entries { settings["\(path).\(entry.key)"] = entry.value }
            case let value: settings[path] = value
            }
        }
        return settings
    }

    private static func parseSections(of files: [SourceFile]) throws(Importer.Failure) -> [HAProxySection] {
        let sections = files.flatMap { HAProxySection.parseSections(of: $0.text, file: $0.name) }
        for section in sections {
            try SourceFile.requireDecoded(section.arguments, at: section.position)
            for line in section.lines { try SourceFile.requireDecoded(line.words, at: line.position) }
        }
        return sections
    }

    /// Reads an ACL pattern file or map file without its comments.
    ///
    /// Returns nil if the file cannot be read or decoded.
    func readLines(of path: String) -> [String]? {
        let candidates = [
            resolvePath(path),
            NginxImporter.baseDirectory(of: globalSection.position.file)
                + (path.split(separator: "/").last.map(String.init) ?? ""),
        ]
        let position = FilePosition(file: globalSection.position.file, line: 1)
        guard let bytes = candidates.lazy.compactMap({ try? self.environment.readFile(at: $0) }).first else {
            diagnostics.add(
                .fileMissing,
                path,
                at: position,
                "conditions and maps need this file: copy it to this host and import again"
            )
            return nil
        }
        let lines: [String]? = TextFile(bytes)?.lossyText.split(separator: "\n")
            .map { String($0.trimmingPrefix(while: \.isWhitespace)) }.filter { !$0.isEmpty && !$0.hasPrefix("#") }
        guard let lines, !lines.contains(where: \.hasReplacedBytes) else {
            diagnostics.add(.notImported, path, at: position, "this file \(TextFile.encodingError) and import again")
            return nil
        }
        return lines
    }

    /// Reads the name servers of a `resolvers` section.
    private func readResolvers(_ section: HAProxySection) {
        let servers: [HAProxyLine] = section.lines.filter { $0.words[0] == "nameserver" && $0.words.count > 1 }
        guard !servers.isEmpty, importedConfig.nameServers.isEmpty else {
            let advice: String = "all pools share one resolver: review the settings under 'resolver'"
            diagnostics.add(.notImported, "resolvers \(section.name)", at: section.position, advice)
            return
        }
        importedConfig.nameServers = servers.map { line in
            (line.words[line.words.count - 1].replacing(compiledOnce(#/^(udp|tcp)4?@/#), with: ""), line.origin)
        }
        let valid = section.lines.last { $0.words.prefix(2) == ["hold", "valid"] }
        importedConfig.settings["resolver.interval"] = valid.flatMap {
            DirectiveValueConverter.haproxyDuration.convert(Array($0.words.suffix(1)))
        }
    }

    /// Reads logs and other settings for the whole node.
    private func readGlobalSettings(_ sections: [HAProxySection]) {
        readCacheMemory()
        if let limit = globalSection.lastLine(withKeyword: "maxconn"),
            let count = limit.arguments.first.flatMap(Int.init)
        {
            importedConfig.settings["node.max_connections"] = .text("\(count)")
        }
        let logs = sections.flatMap(\.lines).contains { line in
            ["option httplog", "option tcplog"].contains(line.keyword)
                || line.keyword == "log" && line.arguments.first == "global"
        }
        let targets = globalSection.allLines(withKeyword: "log")
        if let target = targets.first, let address = target.arguments.first {
            for other in targets.dropFirst() where other.arguments.first != address {
                diagnostics.add(.notImported, other.text, at: other.position, "Apus supports only one syslog server")
            }
            let isStandard = ["stdout", "stderr"].contains(address)
            if logs { importedConfig.settings["log.access"] = isStandard ? "stdout" : "syslog" }
            // Options such as len, format and sample may come between the address and the facility.
            let facility = target.arguments.dropFirst().first {
                $0.hasPrefix("local") || ["daemon", "user"].contains($0)
            }
            if !isStandard {
                importedConfig.settings["log.syslog"] =
                    ImportedSyslogServer(address: address, facility: facility).settings
            }
        }
        if let time = globalSection.lastLine(withKeyword: "hard-stop-after"),
            let value = DirectiveValueConverter.haproxyDuration.convert(time.arguments)
        {
            importedConfig.settings["drain.deadline"] = value
        }
    }
}
