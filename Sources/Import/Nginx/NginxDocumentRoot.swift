import ApusConfiguration

/// An nginx `root` or `alias`, translated into a route's `files` settings.
struct NginxDocumentRoot {
    /// The `root` or `alias` directive that defines the document root.
    let directive: NginxDirective?
    /// The absolute path, without a final `/`.
    let path: String
    /// The request path prefix that maps to the directory, or nil if the full path is appended.
    private(set) var aliasedPrefix: String?
    /// The path to look up in the directory, or nil to use the request path or its remainder.
    private(set) var filePathTemplate: String?
    /// Whether precompressed sibling files are served.
    var servesPrecompressed = false
    /// Media types by file extension.
    var mediaTypesByExtension = Settings()
    /// Names of index pages.
    var indexFiles: [String]
    /// The paths for `files.try`.
    ///
    /// Empty for the defaults.
    private(set) var tryPaths: [String] = []
    /// Comments that are written above the route.
    var comments: [String] = []

    /// Finds a scope's document root.
    ///
    /// Returns nil if it depends on nginx's build prefix or starts with a variable.
    ///
    /// `path`: Makes a path from the nginx configuration absolute.
    init?(_ scope: NginxScope, path absolute: (String) -> String) {
        let names = ["root", "alias"]
        guard let level = scope.enclosingBlocks.last(where: { $0.contains { names.contains($0.name) } }),
            let directive = level.last(where: { names.contains($0.name) })
        else { return nil }
        self.directive = directive
        let text = directive.firstArgument
        let isAlias = directive.name == "alias"
        // A nested location inherits the enclosing location's directory and aliased prefix.
        let owner = scope.enclosingBlocks.joined().last { $0.name == "location" && $0.block == level }.map {
            NginxLocation($0)
        }
        guard text.hasPrefix("/") else { return nil }
        var directory = text
        switch (isAlias, owner?.kind) {
        case (false, _) where !text.contains("$"): break
        case (true, .priorityPrefix), (true, .prefix):
            guard !text.contains("$") else { return nil }
            aliasedPrefix = owner?.pathPattern
        case (false, _), (true, .exact), (true, .regex):
            // Split after the last constant directory; the rest depends on the request.
            guard let slash = text.prefix(while: { $0 != "$" }).lastIndex(of: "/"),
                let rest = NginxTemplate(scope: scope).template(String(text[slash...]))
            else { return nil }
            (directory, filePathTemplate) = (
                String(text[..<slash]), isAlias ? rest : MatchBuilder.withoutTrailingSlash(rest) + "${path}"
            )
        default: return nil
        }
        self.path = MatchBuilder.withoutTrailingSlash(directory)
        let pages = scope.lastDirective("index")?.arguments ?? ["index.html"]
        indexFiles = pages.filter { !$0.contains("$") && !$0.hasPrefix("/") }
        guard !path.isEmpty, path != "/" else { return nil }
    }

    /// Whether the file path within the directory differs from the request path.
    var changesPath: Bool { aliasedPrefix != nil || filePathTemplate != nil }

    /// Whether directory requests get an index or fallback page.
    var servesDirectoryRequests: Bool {
        tryPaths.isEmpty
            || tryPaths.contains { tryPath in
                tryPath.contains(Route.Files.pathVariable + "/") || !tryPath.contains(Route.Files.pathVariable)
            }
    }

    /// Sets the `try_files` paths, in which `$uri` is the request path.
    mutating func `try`(_ tryPaths: [String]) {
        self.tryPaths = tryPaths.map { $0.replacing("$uri", with: Route.Files.pathVariable) }
        if self.tryPaths == Route.Files.defaultTryPaths { self.tryPaths = [] }
    }

    /// The route's `files` settings for this document root.
    var settings: Settings {
        var settings = Settings(entries: [.init(key: "directory", value: .text(path))])
        if !indexFiles.isEmpty, indexFiles != ["index.html"] { settings["index"] = .list(indexFiles.map { .text($0) }) }
        if !tryPaths.isEmpty { settings["try"] = .list(tryPaths.map { .text($0) }) }
        if servesPrecompressed { settings["precompressed"] = "true" }
        if !mediaTypesByExtension.isEmpty { settings["types"] = .mapping(mediaTypesByExtension) }
        return settings
    }

    /// Rewrites the route's path to the file path within the directory.
    func replacePath(of route: inout ImportedRoute) {
        if let aliasedPrefix {
            route.settings["rewrite.path_prefix"] = "/"
            route.captures.replacedPrefix = aliasedPrefix
        }
        if let filePathTemplate { route.settings["rewrite.path"] = .text(filePathTemplate) }
    }
}
