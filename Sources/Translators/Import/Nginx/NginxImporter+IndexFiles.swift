import ConfigurationReader

// nginx selects a location again for a directory's index file. Apus serves the file with the directory's route.

extension NginxImporter {
    /// A sample path of an index file, and the location that nginx selects for it.
    private struct IndexFile {
        var path: String
        /// The selected location, preceded by those that enclose it.
        var locations: [NginxLocation]
        var isBlocked: Bool

        var hasExactLocation: Bool { locations.last?.kind == .exact }
    }

    /// Whether a file name has the extension of a server-side script.
    static func isScript(_ name: String) -> Bool {
        [".php", ".phtml", ".cgi", ".pl", ".py", ".rb", ".jsp", ".asp", ".aspx"].contains(where: name.hasSuffix)
    }

    /// Whether nginx would execute, proxy or protect a file after an internal redirect from `scope`.
    func isUnsafeToServeAsFile(_ path: String, in scope: NginxScope) -> Bool {
        let target: NginxScope = scope.scope(for: path)
        if Self.isScript(path) || isProtected(path, from: scope) { return true }
        if let tried = target.tryFilesDirective?.arguments.map({ $0.replacing("${uri}", with: "$uri") }),
            !tried.contains(path.hasSuffix("/") ? "$uri/" : "$uri"), !tried.contains(path)
        {
            return true
        }
        return scope.location(for: path).map { $0.handlesRequestsWithoutFiles && !scope.isDirectlyInside($0) } ?? false
    }

    /// The condition that the current path ends in a slash.
    func directoryCondition(in scope: NginxScope, location: NginxLocation?) -> ConditionExpression {
        guard location?.mayMatchTrailingSlash ?? true else { return .constant(false) }
        if let isDirectory = scope.currentPath.endsInSlash { return .constant(isDirectory) }
        return scope.currentPath.condition(
            .condition(.path, [StringMatchPattern(kind: .suffix, text: "/")]),
            maps: generatedMaps
        )
    }

    /// Returns 501 steps for the requests that would expose a script or a protected index file.
    ///
    /// Removes scripts from the index files of `root`.
    func stepsProtectingIndexFiles(of root: inout NginxDocumentRoot, in scope: NginxScope, location: NginxLocation?)
        -> [RoutingTreeNode]
    {
        let top: String = (location?.literalPrefix ?? "") + "/"
        let unsafeNames: [String] = root.indexFiles.filter { isUnsafeToServeAsFile(top + $0, in: scope) }
        let existing: [String] =
            unsafeNames.isEmpty
            ? [] : root.indexFiles.filter { !environment.paths(matching: "\(root.path)/\($0)").isEmpty }
        let hasOnlyStaticIndex: Bool = !existing.isEmpty && !existing.contains(where: unsafeNames.contains)
        let script: String? = root.indexFiles.first(where: Self.isScript)
        root.indexFiles.removeAll { hasOnlyStaticIndex ? unsafeNames.contains($0) : Self.isScript($0) }

        let isDirectory: ConditionExpression = directoryCondition(in: scope, location: location)
        guard isDirectory != .constant(false) else { return [] }
        var steps: [RoutingTreeNode] = []
        if let script, let dot = script.lastIndex(of: "."), let directive = scope.lastDirective("index") {
            var conditions: [ConditionExpression] =
                hasOnlyStaticIndex || root.indexedDirectoryPrefixes.isEmpty ? [] : [isDirectory]
            if scope.location(for: "/x" + script[dot...])?.servesOnlyStaticFiles ?? true {
                conditions.insert(
                    .condition(.path, [StringMatchPattern(kind: .suffix, text: String(script[dot...]))]),
                    at: 0
                )
            }
            let advice: String =
                "no index script could be imported: import again where the files are, or add a route with 'fastcgi'"
            steps = conditions.map {
                .route(
                    $0,
                    .notImplemented(diagnostics.add(.returns501, directive.text, at: directive.position, advice))
                )
            }
            if !hasOnlyStaticIndex { return steps }
        }
        for prefix in root.indexedDirectoryPrefixes {
            // Apus serves index.html if no index file is configured.
            for name in root.indexFiles.isEmpty ? ["index.html"] : root.indexFiles {
                let files: [IndexFile] = indexFiles(named: name, prefix: prefix, in: scope, location: location)
                let comments: [String] = files.compactMap {
                    report($0, servedFrom: root, in: scope, location: location)
                }
                guard let comment = comments.first else { continue }
                let isBlocked: ConditionExpression = blockingCondition(
                    for: files,
                    named: name,
                    prefix: prefix,
                    in: scope,
                    location: location
                )
                steps.append(.route(.all([isDirectory, isBlocked]), .notImplemented(comment)))
            }
        }
        return steps
    }

    /// Returns one index file for each location that a directory request in `scope` can be redirected to.
    ///
    /// `prefix` is the text that `try_files` prepends to the directory.
    private func indexFiles(named name: String, prefix: String, in scope: NginxScope, location: NginxLocation?)
        -> [IndexFile]
    {
        let server: NginxBlockIndex = scope.serverIndex
        let start: String = prefix + scope.currentPath.literalPrefix
        let keepsLocation: Bool = prefix.isEmpty && scope.currentPath.selectsLocation
        var paths: [String]
        if let directory = onlyPath(in: scope, location: location) {
            paths = [prefix + directory + name]
        } else {
            let directories: [String] =
                keepsLocation
                ? server.sampleDirectoriesByLocation[location?.directive, default: []]
                    + [start + "x/"].filter {
                        $0.hasPrefix("/") && scope.location(for: $0)?.directive == location?.directive
                    }
                : server.sampleDirectoriesByLocation.values.joined().sorted() + [start.withTrailingSlash + "x/"]
            paths = directories.filter { $0.hasPrefix(start) }.map { $0 + name }
            paths += server.sampleIndexFilesMatchedByRegex(named: name).filter {
                !keepsLocation || regexLocation(of: $0, mayApplyBelow: location, in: scope)
            }
        }
        var seen: Set<NginxDirective?> = []
        return paths.compactMap { path in
            let locations: [NginxLocation] = server.locations(selectedFor: path)
            guard seen.insert(locations.last?.directive).inserted else { return nil }
            return IndexFile(path: path, locations: locations, isBlocked: isUnsafeToServeAsFile(path, in: scope))
        }
    }

    /// The current path, if it is the same for all requests.
    private func onlyPath(in scope: NginxScope, location: NginxLocation?) -> String? {
        scope.currentPath.fixedPath ?? (location?.kind == .exact ? location?.pathPattern : nil)
    }

    /// Whether the regex location that handles `path` may also handle files in the directories of `location`.
    private func regexLocation(of path: String, mayApplyBelow location: NginxLocation?, in scope: NginxScope) -> Bool {
        var parents: [NginxLocation] = scope.serverIndex.locations(selectedFor: path)
        guard let regex = parents.popLast() else { return false }
        guard let location else { return parents.isEmpty && regex.leadingDirectory == "/" }
        if location.kind == .regex || parents.last?.directive == location.directive { return true }
        return NginxLocation(location.directive).kind != .priorityPrefix
            && parents.allSatisfy { $0.matchesPath(location.pathPattern) }
            && location.pathPattern.lowercased().hasPrefix(regex.leadingDirectory.lowercased())
    }

    /// Reports an index file that Apus handles differently than nginx, and returns a route comment if it is blocked.
    private func report(
        _ file: IndexFile,
        servedFrom root: NginxDocumentRoot,
        in scope: NginxScope,
        location: NginxLocation?
    ) -> String? {
        guard let directive = (file.locations.last ?? location)?.directive ?? root.directive else { return nil }
        if file.isBlocked {
            let advice: String =
                "an index file such as \(file.path) has other rules than its directory: add a route for the directory with the file's rules"
            return diagnostics.add(.returns501, directive.text, at: directive.position, advice)
        }
        if file.locations.last.map(scope.isDirectlyInside) != true,
            NginxDocumentRoot(scope.scope(for: file.path), environment)?.path != root.path
        {
            reportBehaviorDifference(
                directive,
                "Apus reads an index file from the root of its directory's location instead"
            )
        }
        return nil
    }

    /// The condition that the index file of the requested directory is in a blocked location.
    private func blockingCondition(
        for files: [IndexFile],
        named name: String,
        prefix: String,
        in scope: NginxScope,
        location: NginxLocation?
    ) -> ConditionExpression {
        guard onlyPath(in: scope, location: location) == nil else { return .constant(true) }
        let blocked: [IndexFile] = files.filter(\.isBlocked)
        if blocked.allSatisfy(\.hasExactLocation) {
            let directories: [StringMatchPattern] = blocked.map {
                .exact(String($0.path.dropFirst(prefix.count).dropLast(name.count)))
            }
            return scope.currentPath.condition(.condition(.path, directories), maps: generatedMaps)
        }
        // The map repeats nginx's location search for the index file.
        var map: Settings = Settings()
        map["key"] = .text(prefix + scope.currentPath.variable(maps: generatedMaps) + name)
        let regexes: [NginxLocation] = scope.serverIndex.allLocations.filter { $0.kind == .regex }
        func rank(_ file: IndexFile) -> (Int, Int, Int) {
            guard let location = file.locations.last else { return (3, 0, 0) }
            if location.kind == .regex {
                return (1, -file.locations.count, regexes.firstIndex { $0.directive == location.directive } ?? 0)
            }
            let precedesRegexes: Bool = file.isBlocked && file.locations.contains { $0.kind == .priorityPrefix }
            return (file.hasExactLocation || precedesRegexes ? 0 : 2, -location.pathPattern.count, 0)
        }
        for file in files.sorted(by: { rank($0) < rank($1) }) {
            let regex: String = "^" + file.locations.map { "(?=(?:\($0.pathMatchPattern.regex))$)" }.joined()
            map[file.hasExactLocation ? ["exact", file.path] : ["regex", regex]] =
                file.isBlocked ? "blocked" : "allowed"
        }
        return .condition(.map(generatedMaps.registerMap(map, preferredName: "index-file")), [.exact("blocked")])
    }
}
