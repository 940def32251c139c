import ConfigurationReader

// Apus never looks for scripts on disk, so the directories with an index script get their routes at import time.
extension NginxImporter {
    /// How many directories deep, and how many, index scripts are searched for.
    private static let indexSearchLimits: (depth: Int, count: Int) = (3, 64)

    /// The steps for the location's directories whose index file on this host is a PHP script.
    ///
    /// Returns nil if there is nothing to search for or in.
    func indexScriptSteps(in root: NginxDocumentRoot, scope: NginxScope, location: NginxLocation?) -> [RoutingTreeNode]?
    {
        guard !root.indexScripts.isEmpty, location?.mayMatchTrailingSlash ?? true,
            let index = scope.lastDirective("index")
        else { return nil }
        let found: [String] = findIndexScripts(in: root, scope: scope, location: location)
        guard !found.isEmpty || !environment.paths(matching: root.path + "/*").isEmpty else {
            let advice: String = "import again where the files are"
            reportBehaviorDifference(
                index,
                "\(root.path) has no files on this host, so no directory runs its index script: \(advice)"
            )
            return nil
        }
        reportBehaviorDifference(
            index,
            "the script runs for the directories found on this host, up to \(Self.indexSearchLimits.count) in a location: "
                + "add routes for later or deeper ones"
        )
        // Apus finds only index.php by itself, so any other script is the fallback of a separate route.
        func isOwn(_ path: String) -> Bool { scope.location(for: path)?.directive == location?.directive }
        let scripts: ArraySlice<String> = found.filter {
            isOwn(Self.baseDirectory(of: $0)) && scope.location(for: $0)?.servesOnlyStaticFiles == false
        }.prefix(Self.indexSearchLimits.count)
        let usual: [[NginxDirective?]: [String]] = Dictionary(grouping: scripts.filter { $0.hasSuffix("/index.php") }) {
            [scope.location(for: $0)?.directive, scope.firstRewrite(of: $0)]
        }
        let groups: [[String]] = usual.values + scripts.filter { !$0.hasSuffix("/index.php") }.map { [$0] }
        // A directory's name without its slash may belong to another location than the directory.
        let names: [String] = found.map { String(Self.baseDirectory(of: $0).dropLast()) }.filter {
            !$0.isEmpty && isOwn($0)
        }
        return groups.sorted { $0.lexicographicallyPrecedes($1) }.flatMap {
            steps(forIndexScripts: $0, index: index, scope: scope)
        }
            + redirectSteps(forDirectories: names.prefix(Self.indexSearchLimits.count), in: scope)
    }

    private func redirectSteps(forDirectories names: ArraySlice<String>, in scope: NginxScope) -> [RoutingTreeNode] {
        guard !names.isEmpty,
            var route = NginxVariableTranslator(scope: scope).redirect(to: "$uri/", status: 301, keepsQuery: true)
        else { return [] }
        route.settings = commonRouteSettings(in: scope, status: 301)
        return [.route(.condition(.path, names.map { .exact($0) }), route)]
    }

    /// Returns the request paths of the scripts below the location, even if other locations handle them.
    private func findIndexScripts(in root: NginxDocumentRoot, scope: NginxScope, location: NginxLocation?) -> [String] {
        let alias: String = String((root.aliasedPrefix ?? "").withTrailingSlash.dropLast())
        let top: String = root.path + (location?.literalPrefix ?? "").dropFirst(alias.count)
        var scripts: [String] = []
        for depth in 0...Self.indexSearchLimits.depth {
            for name in root.indexScripts {
                let pattern: String = "\(top)\(String(repeating: "/*", count: depth))/\(name)"
                for path in environment.paths(matching: pattern).sorted() {
                    let parent: String = Self.baseDirectory(of: path)
                    let directory: String = alias + parent.dropFirst(root.path.count)
                    guard directory.allSatisfy({ $0.isLiteralInPathRegex || ".~@+".contains($0) }),
                        root.indexFiles.prefix(while: { $0 != name }).allSatisfy({
                            environment.paths(matching: parent + $0).isEmpty
                        })
                    else { continue }
                    scripts.append(directory + name)
                }
            }
        }
        return scripts
    }

    /// The steps for a script that its location at once rewrites to a front controller.
    private func steps(rewriting script: String, from scope: NginxScope) -> [RoutingTreeNode]? {
        let target: NginxScope = scope.scope(for: script)
        guard let rewrite = scope.firstRewrite(of: script), !scope.requiresCredentials(otherThanThoseOf: target),
            !(target.enclosingBlocks.last ?? []).contains(where: { $0.name == "if" || $0.name == "return" }),
            let steps = frontControllerSteps(for: rewrite, in: target)
        else { return nil }
        return applyingLimits(of: scope, to: applyingBodyLimit(of: scope, to: steps))
    }

    /// The steps for the directories of scripts that share a location.
    private func steps(forIndexScripts scripts: [String], index: NginxDirective, scope: NginxScope) -> [RoutingTreeNode]
    {
        let isDirectory: ConditionExpression = .condition(.path, scripts.map { .exact(Self.baseDirectory(of: $0)) })
        guard
            let steps = steps(running: .init(scripts: scripts), for: scripts, from: scope)
                ?? steps(rewriting: scripts[0], from: scope)
        else {
            let isDenied: Bool = clientAllowedCondition(in: scope.scope(for: scripts[0])).simplified == .constant(false)
            let advice: String = "\(scripts[0]) has other rules than its directory: add a route with the script's rules"
            let route: ImportedRoute =
                isDenied
                ? .responding(withStatus: 403) : .notImplemented(diagnostics.add(.returns501, index.origin, advice))
            return [.route(isDirectory, route)]
        }
        return [.group(isDirectory, steps)]
    }
}

extension NginxScope {
    /// The first `rewrite` that may match a path in the location that handles it.
    func firstRewrite(of path: String) -> NginxDirective? {
        location(for: path)?.directive.block?.first {
            $0.name == "rewrite"
                && StringMatchPattern(kind: .regexSearch, text: $0.firstArgument).matches(path) != false
        }
    }
}

extension NginxDocumentRoot {
    /// The index files that are PHP scripts.
    var indexScripts: [String] {
        indexFiles.filter { $0.hasSuffix(".php") && !$0.contains { "/*?[".contains($0) } }
    }
}
