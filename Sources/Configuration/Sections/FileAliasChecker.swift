/// Finds files that one route protects by their path and another route serves under an alias, through `index` or `try`.
enum FileAliasChecker {
    /// Warns about each route that serves a protected file under an unprotected path; `field` is the listener's entry.
    static func check(_ listener: Listener, _ field: ConfigurationValue) {
        let routes = listener.routes
        guard routes.contains(where: { $0.files != nil }),
            let fields = field.entry("routes")?.list(of: "routes", limit: .max), fields.count == routes.count
        else { return }
        let protecting = routes.indices.filter { routes[$0].restrictsAccess }
        for (index, open) in routes.enumerated() {
            guard let files = open.files, !open.restrictsAccess else { continue }
            for earlier in protecting where earlier < index && routes[earlier].sharesHost(with: open) {
                for path in routes[earlier].samplePaths(index: files.index) where open.matches(path: path) {
                    let alias = files.aliases(of: path).first { alias in
                        routes.firstIndex { $0.sharesHost(with: open) && $0.matches(path: alias) } == index
                    }
                    guard let alias else { continue }
                    fields[index].entry("files")?.warn(
                        "serves \(DiagnosticText.sanitized(path)) as \(DiagnosticText.sanitized(alias)) without the access control of "
                            + "\(fields[earlier].path); protect both paths"
                    )
                }
            }
        }
    }
}

extension Route.Files {
    /// The other request paths that lead to the file at a path.
    fileprivate func aliases(of path: String) -> [String] {
        let suffixes = tryPaths.filter { $0.hasPrefix(Self.pathVariable) }.map { $0.dropFirst(Self.pathVariable.count) }
        return index.filter { path.hasSuffix("/" + $0) }.map { String(path.dropLast($0.count)) }
            + suffixes.filter { !$0.isEmpty && $0 != "/" && path.hasSuffix($0) }.map { String(path.dropLast($0.count)) }
            + (tryPaths.contains(path) ? ["/any-missing-file"] : [])
    }
}

extension Route {
    fileprivate var restrictsAccess: Bool {
        if case .respond(let response) = target, [401, 403].contains(response.status) { return true }
        if case .open? = self.authentication { return false }
        return self.authentication != nil
    }

    fileprivate func sharesHost(with other: Self) -> Bool {
        match.hosts.isEmpty || other.match.hosts.isEmpty
            || match.hosts.contains { other.match.hosts.contains(where: $0.overlaps) }
    }

    /// Returns request paths to test: the route's own path or, for a regex, the top-level index pages that it matches.
    fileprivate func samplePaths(index: [String]) -> [String] {
        switch match.path {
        case .exact(let path), .prefix(let path): [path]
        case .regex: index.map { "/" + $0 }.filter(matches(path:))
        case nil: []
        }
    }

    fileprivate func matches(path: String) -> Bool {
        switch match.path {
        case .exact(let exact): path == exact
        case .prefix(let prefix): prefix == "/" || (path + "/").hasPrefix(prefix + "/")
        case .regex(let regex): Pattern(kind: .whole, text: regex).matches(path) == true
        case nil: true
        }
    }
}
