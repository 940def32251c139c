import ApusConfiguration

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
        for listen in main + main.flatMap(\.descendants) where listen.name == "listen" {
            guard listen.arguments.contains("quic") else { continue }
            diagnostics.add(
                .notImported,
                "quic of \(listen.text)",
                at: listen.position,
                DirectiveValueConverter.http3Advice
            )
        }
        reportGeneralDifferences(httpBlock: http)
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
        for directive in block where ["server", "location", "if", "limit_except"].contains(directive.name) {
            reportUnknownDirectives(in: directive.block ?? [])
        }
    }

    /// Reports the general differences from nginx.
    private func reportGeneralDifferences(httpBlock: [NginxDirective]) {
        let routes = importedConfig.listeners.filter { $0.kind == .http }.flatMap(\.routes)
        var all: [String] = []
        if !routes.isEmpty { all.append("unless set, clients time out after 10s (headers), 30s (body) and 60s (idle)") }
        if routes.contains(where: { $0.isProxied && $0.actionSettings["fastcgi"] == nil }) {
            all.append("HTTP backends get headers with underscores")
        }
        if routes.contains(where: { $0.actionSettings["respond.headers.content-type"] != nil }) {
            all.append("the 'return' directive sends the same Content-Type regardless of the path's extension")
        }
        if httpBlock.flatMap({ [$0] + $0.descendants }).contains(where: {
            $0.name == "expires" && $0.firstArgument.hasPrefix("-")
        }) {
            all.append("a negative 'expires' value sets the Expires header to a date in 1970")
        }
        if httpBlock.flatMap({ [$0] + $0.descendants }).contains(where: { $0.name == "expires" }),
            routes.contains(where: { !$0.isProxied && $0.actionSettings["files"] == nil && !$0.deniesRequests })
        {
            all.append("on redirects and fixed responses, expires sets Cache-Control but not Expires")
        }
        if routes.contains(where: { $0.actionSettings["files"] != nil }) {
            all += [
                "directories without an index page are treated as not found instead of 403",
                "a missing try_files fallback gets 404 even if its location has another fallback",
                "directory redirects have a relative Location", "symlinks that leave the root are not followed",
                "static files use current media types, such as text/javascript",
                "range responses have Accept-Ranges", "412 responses include Last-Modified",
                "methods other than GET and HEAD get 405 for missing files and directories, too",
            ]
            if !httpBlock.flatMap(\.descendants).contains(where: { $0.name == "if_modified_since" }) {
                all.append("a request whose If-Modified-Since is later than the file's date gets 304")
            }
        }
        if routes.contains(where: {
            $0.actionSettings["files"] != nil && $0.actionSettings.entries.count > 1 && $0.match.methods.isEmpty
        }) {
            all.append("a POST to an existing file goes to the fallback instead of getting 405")
        }
        if httpBlock.flatMap(\.descendants).contains(where: {
            $0.name == "if" && NginxConditionTranslator.conditionTokens(of: $0)?.count == 1
        }) {
            all.append("an 'if' condition treats a header, cookie or argument as true even if it is empty or 0")
        }
        if importedConfig.listeners.contains(where: { $0.settings["limits.header_size"] != nil }) {
            all.append("header_size limits all request headers together, not each line")
        }
        let locations = httpBlock.flatMap(\.descendants).filter { $0.name == "location" }.map { NginxLocation($0) }
        let rewritten = httpBlock.flatMap(\.descendants).lazy.filter { $0.name == "rewrite" && $0.arguments.count > 1 }
            .compactMap { SimplifiedPathRewrite($0.firstArgument, $0.arguments[1]).replacedPrefix?.withTrailingSlash }
        if let prefix = rewritten.first {
            all.append("a rewrite of a prefix such as \(prefix) may also match \(prefix.dropLast())")
        }
        if routes.contains(where: { $0.actionSettings["respond.headers.location"]?.text?.hasPrefix("/") ?? false }) {
            all.append("the Location of a redirect to a path with a query is relative")
        }
        let pages = httpBlock.flatMap { [$0] + $0.descendants }.filter { $0.name == "error_page" }.compactMap(
            \.arguments.last
        )
        if let page = locations.first(where: {
            pages.contains($0.pathPattern) && $0.onlyLocatesOneFile
        }) {
            all.append("the error page \(page.pathPattern) is routed like any other path when requested directly")
        }
        all += behaviorDifferences(in: httpBlock.flatMap { [$0] + $0.descendants })
        if !all.isEmpty { diagnostics.addGeneral("Differences from nginx: \(all.joined(separator: "; ")).") }
    }

    /// Describes how Apus differs from nginx for the directives and variables that the configuration uses.
    private func behaviorDifferences(in directives: [NginxDirective]) -> [String] {
        let rewrites = directives.filter { $0.name == "rewrite" && $0.arguments.count > 1 }
        var all = Array(
            rewrites.compactMap { SimplifiedPathRewrite($0.firstArgument, $0.arguments[1]).unanchoredRegexWarning }
                .prefix(1)
        )
        if directives.contains(where: { $0.text.contains("$server_port") }) {
            all.append("in headers, $server_port is the port that the client requested")
        }
        if directives.contains(where: { ["if", "map", "set"].contains($0.name) && $0.text.contains("http_host") }) {
            all.append("a condition on $http_host may match with any port")
        }
        let namedValue = #/\$\{?(arg|cookie)_/#
        if directives.contains(where: { $0.text.contains("$") && $0.text.contains(namedValue) }) {
            all.append("argument and cookie names are case-sensitive, and cookie values lose their quotes")
        }
        if directives.contains(where: {
            $0.name == "if" && ["=", "!="].contains(NginxConditionTranslator.conditionTokens(of: $0)?.last)
        }) {
            all.append("only a missing header, cookie or argument equals \"\", not an empty one")
        }
        if directives.contains(where: { $0.name.hasPrefix("auth_") }) {
            all.append("a route that only returns an error does not ask for credentials first")
        }
        if directives.contains(where: { $0.name == "auth_request" }) {
            all.append(
                "the auth service gets the client's Host header, and clients see rejections that nginx turned into 500"
            )
            all.append("only browsers are redirected to a login page, with the requested URL in the rd parameter")
        }
        let locations: [NginxLocation] = directives.filter { $0.name == "location" }.map(NginxLocation.init)
        if locations.contains(where: { $0.kind == .regex && $0.pathPattern.contains(#/\(\?<?[=!]|\\[1-9gk]/#) }),
            directives.contains(where: { ["root", "alias"].contains($0.name) })
        {
            all.append("index and fallback pages may bypass a regex location with a lookaround or backreference")
        }
        if directives.contains(where: { ["if", "rewrite"].contains($0.name) }),
            directives.contains(where: { ["root", "alias"].contains($0.name) })
        {
            all.append(
                "if and rewrite do not run a second time for an index file, a try_files fallback or an error page"
            )
        }
        if locations.contains(where: {
            !($0.isPrefix && $0.pathPattern.hasSuffix("/")) && $0.kind != .exact
                && $0.directive.descendants.contains { $0.name == "alias" }
        }) {
            all.append("an alias may serve an index file without redirecting /dir to /dir/")
        }
        if directives.contains(where: { $0.name == "proxy_pass" || $0.name == "fastcgi_pass" }) {
            all.append(
                "X-Accel-Redirect is followed only into protected_files, and X-Accel-Charset and X-Accel-Limit-Rate have no effect"
            )
        }
        return all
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
                let diagnostic = DirectiveImportRule.diagnostic(
                    for: ruleForDirective(directive.name),
                    directive: directive.text,
                    arguments: directive.arguments,
                    at: directive.position
                )
                if diagnostic != nil { directive.receipt.consume() }
                // Do not warn about an unsupported directive that is set to `off`, since the feature is off in Apus
                // too. A `byArguments` rule has already taken `off` into account, so keep its diagnostic.
                if case .byArguments? = ruleForDirective(directive.name) { return diagnostic }
                return directive.arguments == ["off"] && diagnostic?.severity != .unneeded ? nil : diagnostic
            }
        )
    }
}
