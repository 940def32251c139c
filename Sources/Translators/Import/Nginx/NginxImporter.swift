import ConfigurationReader

/// Imports nginx configuration files.
final class NginxImporter {
    let environment: any ConfigurationEnvironment
    let diagnostics: ImportDiagnosticCollector
    /// The configuration imported so far.
    var importedConfig = ImportedConfig()
    /// Pool names by upstream name.
    var poolNamesByUpstream: [String: String] = [:]
    /// The Apus `maps` entries that are generated for nginx variables and conditions.
    let generatedMaps = GeneratedVariableMaps()
    /// Pool names, keyed by the host of a `proxy_pass` or `grpc_pass` target, then by how they connect.
    var poolNamesByTarget: [String: [String: String]] = [:]
    /// The scope that supplied each pool's settings.
    var firstScopesByPool: [String: NginxScope] = [:]
    var healthChecksByPool: [String: NginxDirective] = [:]
    var linkedDirectoriesByRoot: [String: [String]] = [:]
    /// The number of nested nginx internal redirects that the importer is currently following.
    var internalRedirectDepth = 0
    /// Whether the importer is following an `error_page`, after which nginx applies no further ones.
    var isInErrorPage: Bool = false
    /// The longest chain of internal redirects to follow before assuming a loop.
    ///
    /// The limit in nginx is ten.
    static let maxInternalRedirectDepth = 4
    private static let topLevelBlocks: Set<String> = ["http", "events", "stream", "mail"]
    /// The base directory for relative paths.
    var baseDirectory = ""

    init(environment: any ConfigurationEnvironment, diagnostics: ImportDiagnosticCollector) {
        self.environment = environment
        self.diagnostics = diagnostics
    }

    func importConfig(of files: [SourceFile]) throws(Importer.Failure) -> ImportedConfig {
        let expander: NginxIncludeExpander = try NginxIncludeExpander(files: files, environment: environment)
        let main: [NginxDirective] = expander.directives
        baseDirectory = environment.absoluteDirectory(expander.baseDirectory.path)
        importedConfig.comments += diagnostics.recordAndMakeYAMLComments(for: expander.diagnostics)
        let http =
            main.filter { $0.name == "http" }.flatMap { $0.block ?? [] }
            + Self.wrappedInServer(main.filter { !Self.topLevelBlocks.contains($0.name) })
        importedConfig.comments += reportUnsupportedDirectives(http)
        for event in main where event.name == "events" {
            importedConfig.comments += reportUnsupportedDirectives(event.block ?? [])
        }
        var scope = NginxScope(enclosingBlocks: [http], generatedMaps: generatedMaps)
        scope.defineVariables(http)
        reportGeoProxies(in: http)
        reportMisplacedDirectives(in: http)
        readGlobalSettings(scope)
        for directive in http where directive.name == "upstream" { readUpstream(directive, scope) }
        let listeners: [ListenerServers] = readServers(http.filter { $0.name == "server" }, scope)
        reportUnknownDirectives(in: http)
        let maps = scope.mapsByVariable.map { (NginxMapTranslator.mapName(of: $0.key), $0.value) }
        importedConfig.add(maps: generatedMaps.mapsByName.merging(maps) { first, _ in first })
        for stream in main where stream.name == "stream" { readStreamBlock(stream.block ?? []) }
        splitAccessLog(among: listeners, scope)
        readResolver(in: main)
        reportCaveats(in: main)
        for listen in main.withDescendants where listen.name == "listen" {
            guard listen.arguments.contains("quic") else { continue }
            diagnostics.add(
                .notImported,
                "quic of \(listen.text)",
                at: listen.position,
                DirectiveValueConverter.http3Advice
            )
        }
        reportGeneralDifferences(in: scope)
        for mail in main where mail.name == "mail" {
            importedConfig.comments.append(
                diagnostics.add(
                    .broken,
                    "mail",
                    at: mail.position,
                    "Apus has no mail proxy: add a listener with protocol: tcp for each port"
                )
            )
        }
        let blocks: [[NginxDirective]] = [http] + main.filter { $0.name == "stream" }.compactMap(\.block)
        diagnostics.report(unread: blocks.flatMap { $0.unread() })
        return importedConfig
    }

    /// Wraps server-level directives, such as those of an included snippet, in a `server` block.
    private static func wrappedInServer(_ directives: [NginxDirective]) -> [NginxDirective] {
        let inner: Set = ["location", "listen", "server_name", "proxy_pass", "return", "if", "rewrite", "try_files"]
        let parts = directives.filter { inner.contains($0.name) }
        guard let first = parts.first else { return directives }
        return directives.filter { !inner.contains($0.name) } + [
            NginxDirective(name: "server", block: parts, position: first.position)
        ]
    }

    static func baseDirectory(of path: String) -> String {
        path.lastIndex(of: "/").map { String(path[...$0]) } ?? ""
    }

    // MARK: Unsupported directives

    /// Reports directives that are invalid in the `http` block, as when a stream server's file is imported alone.
    private func reportMisplacedDirectives(in httpBlock: [NginxDirective]) {
        func report(_ directive: NginxDirective, _ advice: String) {
            importedConfig.comments.append(
                diagnostics.add(.broken, directive.text, at: directive.position, advice)
            )
        }
        for directive in httpBlock where Self.topLevelBlocks.contains(directive.name) {
            report(directive, "this block is not allowed inside http: move it to the top level")
        }
        for server in httpBlock where server.name == "server" {
            for directive in server.block ?? [] where ["proxy_pass", "grpc_pass"].contains(directive.name) {
                report(
                    directive,
                    "this directive is outside a location: move it into one, or for TCP and UDP, import the file that has the stream block"
                )
            }
        }
    }

    /// Reports unknown directives at any depth, including the blocks for which no route is generated.
    private func reportUnknownDirectives(in block: [NginxDirective]) {
        _ = reportUnsupportedDirectives(block.filter { NginxDirectiveTable.rule(for: $0.name) == nil })
        for directive in block
        where directive.block != nil && ["server", "location", "if", "limit_except"].contains(directive.name) {
            reportUnknownDirectives(in: directive.block ?? [])
        }
    }

    /// Reports the block's directives that are not imported exactly, ignoring nested blocks.
    ///
    /// Returns comments for the output.
    func reportUnsupportedDirectives(
        _ block: [NginxDirective],
        ruleForDirective: (String) -> DirectiveImportRule? = NginxDirectiveTable.rule
    )
        -> [String]
    {
        diagnostics.recordAndMakeYAMLComments(
            for: block.compactMap { directive in
                let rule: DirectiveImportRule? = ruleForDirective(directive.name)
                if case .handled? = rule { return nil }
                let diagnostic = DirectiveImportRule.diagnostic(
                    for: rule,
                    directive: directive.text,
                    arguments: directive.arguments,
                    at: directive.position
                )
                if diagnostic != nil { directive.receipt.consume() }
                // Do not warn about an unsupported directive that is set to `off`, since the feature is off in Apus
                // too. A `byArguments` rule has already taken `off` into account, so keep its diagnostic.
                if case .byArguments? = rule { return diagnostic }
                return directive.arguments == ["off"] && diagnostic?.severity != .unneeded ? nil : diagnostic
            }
        )
    }
}
