import ApusConfiguration
import Base
import ConfigurationReader

/// An nginx `root` or `alias`, translated into a route's `files` settings.
struct NginxDocumentRoot {
    /// The `root` or `alias` directive that defines the document root.
    let directive: NginxDirective?
    /// The absolute path of the document root, without a trailing slash.
    let path: String
    /// The request path prefix that an nginx `alias` replaces with its directory, or nil if no prefix is replaced.
    private(set) var aliasedPrefix: String?
    /// A template for the file's path within the document root, or nil to use the request path without any `alias` prefix.
    private(set) var filePathTemplate: String?
    /// The only request path that finds a file, if the `alias` of a prefix location is a file or is named like one.
    private(set) var singleFilePath: String?
    /// Whether a precompressed copy of a static file is served if one exists next to it.
    var servesPrecompressed = false
    /// The other directories that symbolic links may enter.
    var linkedDirectories: [String] = []
    /// Media types by file extension.
    var mediaTypesByExtension = Settings()
    /// The file names from nginx's `index` directive, which are tried for a directory request.
    var indexFiles: [String]
    /// The paths for `files.try`.
    ///
    /// Empty for the defaults.
    private(set) var tryFilesPaths: [String] = []

    /// Finds a scope's document root.
    ///
    /// Returns nil if it depends on nginx's build prefix or starts with a variable.
    init?(_ scope: NginxScope, _ environment: any ConfigurationEnvironment) {
        guard let directive = scope.rootDirective else { return nil }
        self.directive = directive
        let text = directive.firstArgument
        let isAlias = directive.name == "alias"
        let owner: NginxLocation? = scope.aliasLocation
        guard text.hasPrefix("/") else { return nil }
        var directory = text
        if let owner, owner.isPrefix, !owner.pathPattern.hasSuffix("/"),
            environment.paths(matching: text + "/.").isEmpty,
            !environment.paths(matching: text).isEmpty
                || [text, owner.pathPattern].allSatisfy({ $0.contains(compiledOnce(#/\w\.[a-z]+$/#)) })
        {
            singleFilePath = owner.pathPattern
        }
        switch (isAlias, singleFilePath == nil ? owner?.kind : .exact) {
        case (false, _) where !text.contains("$"): break
        case (true, .priorityPrefix), (true, .prefix):
            guard !text.contains("$") else { return nil }
            aliasedPrefix = owner?.pathPattern
        case (false, _), (true, .exact), (true, .regex):
            // Split the `root` or `alias` path at the last slash before any variable, into a fixed directory and a
            // template for the file path.
            guard let slash = text.prefix(while: { $0 != "$" }).lastIndex(of: "/"),
                let rest = NginxVariableTranslator(scope: scope).translateVariables(in: String(text[slash...]))
            else { return nil }
            (directory, filePathTemplate) = (
                String(text[..<slash]), isAlias ? rest : RouteMatchBuilder.withoutTrailingSlash(rest) + "${path}"
            )
        default: return nil
        }
        self.path = RouteMatchBuilder.withoutTrailingSlash(directory)
        let pages: [String] =
            scope.lastDirective("index") == nil ? ["index.html"] : scope.allDirectives("index").flatMap(\.arguments)
        indexFiles = pages.filter { !$0.contains("$") && !$0.hasPrefix("/") }
        guard !path.isEmpty, path != "/" else { return nil }
    }

    /// Whether the file path within the directory differs from the request path.
    var filePathDiffersFromRequest: Bool { aliasedPrefix != nil || filePathTemplate != nil }

    /// The text before `$uri/` in each path to try, which nginx prepends to a directory before it looks for an index file.
    var indexedDirectoryPrefixes: [String] {
        let ending: String = Route.Files.pathVariable + "/"
        return tryFilesPaths.isEmpty
            ? [""] : tryFilesPaths.filter { $0.hasSuffix(ending) }.map { String($0.dropLast(ending.count)) }
    }

    /// The paths to try for a directory request, or nil if they need not differ from those for other requests.
    ///
    /// In Apus, `${path}` finds a directory's index file, whereas nginx needs `$uri/`.
    var tryPathsForDirectories: [String]? {
        let paths: [String] = tryFilesPaths.filter {
            !$0.hasSuffix(Route.Files.pathVariable) || tryFilesPaths.contains($0 + "/")
        }
        return paths == tryFilesPaths ? nil : paths
    }

    /// Sets the `try_files` paths, in which `$uri` is the request path.
    mutating func `try`(_ tryPaths: [String]) {
        self.tryFilesPaths = tryPaths.map { $0.replacing("$uri", with: Route.Files.pathVariable) }
        if self.tryFilesPaths == Route.Files.defaultTryPaths { self.tryFilesPaths = [] }
    }

    /// The route's `files` settings for this document root.
    var filesSettings: Settings {
        var settings = Settings(entries: [.init(key: "directory", value: .text(path))])
        if !indexFiles.isEmpty, indexFiles != ["index.html"] { settings["index"] = .list(indexFiles.map { .text($0) }) }
        if !tryFilesPaths.isEmpty { settings["try"] = .list(tryFilesPaths.map { .text($0) }) }
        if !linkedDirectories.isEmpty { settings["links"] = .list(linkedDirectories.map { .text($0) }) }
        if servesPrecompressed { settings["precompressed"] = "true" }
        if !mediaTypesByExtension.isEmpty { settings["types"] = .mapping(mediaTypesByExtension) }
        return settings
    }

    /// Rewrites the route's path to the file path within the directory.
    func rewritePathToFile(of route: inout ImportedRoute) {
        if let aliasedPrefix {
            route.settings["rewrite.path_prefix"] = "/"
            route.pathCaptures.replacedPrefix = aliasedPrefix
        }
        if let filePathTemplate { route.settings["rewrite.path"] = .text(filePathTemplate) }
    }
}
