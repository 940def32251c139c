import ApusConfiguration

extension YAMLDocument {
    /// Looks up a nested YAML value by a sequence of mapping keys.
    subscript(path: String...) -> YAMLDocument? { path.reduce(Optional(self)) { $0?[$1] } }
    /// The elements of a list.
    ///
    /// Any other value is treated as a list of one.
    var elements: [YAMLDocument] { if case .list(let elements) = value { elements } else { [self] } }
    /// The key-value pairs of a YAML mapping, or an empty array for a scalar or list.
    var entries: [Entry] { if case .mapping(let entries) = value { entries } else { [] } }
    /// A filter's configuration, looked up by the last component of its dotted name.
    func filterConfig(_ name: String) -> YAMLDocument? {
        entries.first { $0.key.split(separator: ".").last.map(String.init) == name }?.document
    }
    /// The TLS context of a filter chain or cluster, under its current or deprecated key.
    var tlsContext: YAMLDocument? {
        if self["transport_socket", "name"]?.text?.hasSuffix("raw_buffer") ?? false { return nil }
        return self["transport_socket", "typed_config"] ?? self["tls_context"]
            ?? self["hidden_envoy_deprecated_tls_context"]
    }
    var isTrue: Bool { text == "true" }
    /// The cluster with stray health check keys moved under `health_checks`.
    ///
    /// YAML copied from a web page may have lost its indentation.
    fileprivate var withHealthCheckIndentationFixed: YAMLDocument {
        guard let checks = self["health_checks"], case .mapping(let own)? = checks.elements.first?.value,
            self["interval"] != nil
        else {
            return self
        }
        let ofRequest: Set = ["path", "host", "expected_statuses", "service_name"]
        var check = own + entries.filter { $0.key != "health_checks" && !ofRequest.contains($0.key) }
        if let index = check.firstIndex(where: { $0.key == "http_health_check" }), check[index].document.text != nil {
            check[index].document.value = .mapping(entries.filter { ofRequest.contains($0.key) })
        }
        var cluster = self
        var whole = checks
        whole.value = .list([YAMLDocument(value: .mapping(check), line: checks.line)])
        cluster.value = .mapping([Entry(key: "health_checks", line: checks.line, document: whole)])
        return cluster
    }
    /// Parses an Envoy duration such as `0.25s` or `{seconds: 1}` into milliseconds.
    var durationInMilliseconds: Int? {
        if let text { return UnitConverter.parseMilliseconds(text, defaultUnitMilliseconds: 1_000) }
        let parts = [
            self["seconds"]?.text.flatMap(Int.init).map { Int(Int32(clamping: $0)) * 1_000 },
            self["nanos"]?.text.flatMap(Int.init).map { $0 / 1_000_000 },
        ]
        return parts.compactMap { $0 }.isEmpty ? nil : parts.reduce(0) { $0 + ($1 ?? 0) }
    }
    /// The duration in Apus syntax, or nil if it is zero or invalid.
    var durationSetting: Setting? { durationInMilliseconds.flatMap(UnitConverter.timeoutSetting) }
    /// The value of a timeout that zero disables, or nil if it is invalid.
    var timeoutSetting: Setting? { durationInMilliseconds == 0 ? UnitConverter.maxTimeout : durationSetting }
}

/// Imports Envoy configuration files.
final class EnvoyImporter {
    let diagnostics: ImportDiagnosticCollector
    /// The configuration imported so far.
    var importedConfig = ImportedConfig()
    /// The file that is being read.
    private var currentFile = ""
    /// The Apus `maps` entries that are generated to compute values in imported templates.
    let generatedMaps = GeneratedVariableMaps()
    /// Static secrets (certificates and CAs) by name.
    private(set) var secretsByName: [String: YAMLDocument] = [:]
    /// The default idle timeout for routes that set none.
    var streamIdleTimeout: Setting?
    /// The settings of `jwt_authn` for the routes that are being read; nil without that filter.
    var jwtConfig: YAMLDocument?
    /// Whether the CORS filter is enabled.
    ///
    /// Without it, Envoy ignores CORS policies.
    var hasCORSFilter = false
    /// The `hash_key` from the routes' hash policy, by pool name.
    var hashKeysByPool: [String: Setting] = [:]

    init(diagnostics: ImportDiagnosticCollector) { self.diagnostics = diagnostics }

    func importConfig(of files: [SourceFile]) throws(Importer.Failure) -> ImportedConfig {
        for source in files {
            currentFile = source.name
            do throws(ConfigurationErrors) {
                if let document = try YAMLDocument.read(source.bytes, file: source.name) { read(document) }
            } catch {
                throw Importer.Failure(lines: error.errors.map(\.description))
            }
        }
        importedConfig.add(maps: generatedMaps.mapsByName)
        importedConfig.addMatchDifferenceComments(sourceProxyName: "Envoy")
        if importedConfig.listeners.contains(where: { $0.kind == .http }) {
            importedConfig.comments += [
                "No x-envoy-* headers are sent to backends or clients.",
                "timeouts.response ends when the response starts; Envoy's timeout covered the whole response.",
            ]
        }
        for index in importedConfig.pools.indices {
            let algorithm = importedConfig.pools[index].settings["algorithm"]?.text
            guard ["consistent_hash", "maglev"].contains(algorithm) else { continue }
            importedConfig.pools[index].settings["hash_key"] = hashKeysByPool[importedConfig.pools[index].name]
        }
        return importedConfig
    }

    private func read(_ document: YAMLDocument) {
        if case .list(let elements) = document.value { return elements.forEach(read) }
        // A document with `resources` is a saved xDS response, so import each resource.
        if let resources = document["resources"] { return resources.elements.forEach(read) }
        // The document may be a snippet: a listener, a cluster, or part of one.
        if document["filter_chains"] != nil { return readListener(document) }
        let parts = ["load_assignment", "health_checks", "lb_policy", "outlier_detection", "circuit_breakers", "hosts"]
        if document["static_resources"] == nil, parts.contains(where: { document[$0] != nil }) {
            return readCluster(document.withHealthCheckIndentationFixed)
        }
        importedConfig.comments += reportUnsupportedFields(in: document, messageType: "bootstrap")
        readDNSResolver(from: document)
        let resources = document["static_resources"] ?? document
        for secret in resources["secrets"]?.elements ?? [] { secretsByName[secret["name"]?.text ?? ""] = secret }
        for cluster in resources["clusters"]?.elements ?? [] { readCluster(cluster) }
        for listener in resources["listeners"]?.elements ?? [] { readListener(listener) }
    }

    /// The position of a line in the current file.
    func filePosition(ofLine line: Int) -> FilePosition { FilePosition(file: currentFile, line: line) }

    /// Recursively reports the fields of an Envoy protobuf message that are not imported exactly.
    ///
    /// Returns comments for the generated configuration.
    func reportUnsupportedFields(in document: YAMLDocument, messageType: String) -> [String] {
        document.entries.filter { $0.key != "@type" }.flatMap { entry in
            let rule = EnvoyFieldTable.rule(for: entry.key, inMessageType: messageType)
            if let diagnostic = DirectiveImportRule.diagnostic(
                for: rule,
                directive: entry.key,
                arguments: [entry.document.text ?? ""],
                at: filePosition(ofLine: entry.line)
            ) {
                return diagnostics.recordAndMakeYAMLComments(for: [diagnostic])
            }
            if EnvoyFieldTable.singleEntryFields.contains(entry.key),
                let second = entry.document.elements.dropFirst().first
            {
                let advice: String = "only the first entry is imported: put the one that you need first"
                diagnostics.add(.notImported, entry.key, at: filePosition(ofLine: second.line), advice)
            }
            guard let part = EnvoyFieldTable.nestedMessageKey(forField: entry.key, inMessageType: messageType) else {
                return []
            }
            return entry.document.elements.flatMap { reportUnsupportedFields(in: $0, messageType: part) }
        }
    }

    /// Converts an Envoy `Address` message to an Apus address string and its port.
    static func parseAddress(_ document: YAMLDocument?) -> (text: String, port: Int?)? {
        let socket = document?["socket_address"] ?? document?["address", "socket_address"]
        if let pipe = (document?["pipe"] ?? document?["address", "pipe"])?["path"]?.text {
            return ("unix:" + pipe, nil)
        }
        guard let host = socket?["address"]?.text else { return nil }
        let written = socket?["port_value"]?.text ?? "80"
        let isIPv6 = host.contains(":") && !host.hasPrefix("[")
        return (
            "\(isIPv6 ? "[\(host)]" : host.hasSuffix(".") ? String(host.dropLast()) : host):\(written)", Int(written)
        )
    }
}
