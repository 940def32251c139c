import ApusConfiguration
import ConfigurationReader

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
    private(set) var secretsByName: [String: EnvoyValue] = [:]
    /// The default idle timeout for routes that set none.
    var streamIdleTimeout: Setting?
    /// The settings of `jwt_authn` for the routes that are being read; nil without that filter.
    var jwtConfig: EnvoyValue?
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
                guard let document = try YAMLDocument.read(source.bytes, file: source.name) else { continue }
                let root: EnvoyValue = EnvoyValue(document)
                read(root)
                // An unused secret has no effect in Envoy either.
                for secret in secretsByName.values where !secret.entries.allSatisfy(\.receipt.isConsumed) {
                    secret.consumeAll()
                }
                diagnostics.report(
                    unread: root.unread.map {
                        UnreadInput(source: .init(directive: $0.key, position: filePosition(ofLine: $0.line)))
                    }
                )
            } catch {
                throw Importer.Failure(lines: error.errors.map(\.description))
            }
        }
        importedConfig.add(maps: generatedMaps.mapsByName)
        importedConfig.reportMatchDifferences(diagnostics, sourceProxyName: "Envoy")
        if importedConfig.listeners.contains(where: { $0.kind == .http }) {
            [
                "No x-envoy-* headers are sent to backends or clients.",
                "A POST that reached a backend is retried only with retries.non_idempotent.",
                "timeouts.response ends when the response starts; Envoy's timeout covered the whole response.",
            ].forEach(diagnostics.addGeneral)
        }
        for index in importedConfig.pools.indices {
            let algorithm = importedConfig.pools[index].settings["algorithm"]?.text
            guard ["consistent_hash", "maglev"].contains(algorithm) else { continue }
            let name: String = importedConfig.pools[index].name
            importedConfig.pools[index].settings["hash_key"] = hashKeysByPool[name].flatMap {
                $0 == "client_ip" ? nil : $0
            }
            guard hashKeysByPool[name] == nil, !importedConfig.listeners.isEmpty else { continue }
            diagnostics.add(
                .changed,
                "cluster \(name)",
                at: filePosition(ofLine: 1),
                "without a hash_policy, Apus hashes the client IP instead of picking at random"
            )
        }
        return importedConfig
    }

    private func read(_ document: EnvoyValue) {
        if case .list(let elements) = document.value { return elements.forEach(read) }
        // A document with `resources` is a saved xDS response, so import each resource.
        if let resources = document["resources"] { return resources.elements.forEach(read) }
        // The document may be a snippet: a listener, a cluster, or part of one.
        if document["filter_chains"] != nil { return readListener(document) }
        let parts = ["load_assignment", "health_checks", "lb_policy", "outlier_detection", "circuit_breakers", "hosts"]
        if document["static_resources"] == nil, parts.contains(where: { document[$0] != nil }) {
            return readCluster(document)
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
    func reportUnsupportedFields(in document: EnvoyValue, messageType: String) -> [String] {
        document.entries.filter { $0.key != "@type" }.flatMap { entry in
            entry.receipt.consume()
            let rule = EnvoyFieldTable.rule(for: entry.key, inMessageType: messageType)
            if let diagnostic = DirectiveImportRule.diagnostic(
                for: rule,
                directive: entry.key,
                arguments: [entry.document.text ?? ""],
                at: filePosition(ofLine: entry.line)
            ) {
                entry.document.consumeAll()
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
    static func parseAddress(_ document: EnvoyValue?) -> (text: String, port: Int?)? {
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
