import ConfigurationReader

// nginx follows every symbolic link, whereas Apus needs the directories outside a root in `files.links`.
extension NginxImporter {
    /// How many entries of a document root are searched for links, and how many directories `files.links` takes.
    private static let linkSearchLimits: (entries: Int, directories: Int) = (2_000, 64)

    /// Returns and reports the directories to which the links in a document root lead on this host.
    func linkedDirectories(of root: NginxDocumentRoot, in scope: NginxScope) -> [String] {
        guard root.filePathTemplate == nil, root.singleFilePath == nil, let directive = root.directive,
            scope.peek("disable_symlinks").last?.firstArgument ?? "off" == "off"
        else { return [] }
        let found: [String] = linkedDirectoriesByRoot[root.path] ?? findLinkedDirectories(in: root.path)
        linkedDirectoriesByRoot[root.path] = found
        // A directory above the root would also open the site's private files, or other sites, to later links.
        let listed: [String] = Array(
            found.filter { !root.path.hasPrefix($0.withTrailingSlash) }.prefix(Self.linkSearchLimits.directories)
        )
        if !listed.isEmpty {
            reportBehaviorDifference(
                directive,
                "files.links lists the targets of the links found on this host: review them"
            )
        }
        if let other = found.first(where: { !listed.contains($0) }) {
            reportBehaviorDifference(
                directive,
                "links into \(other) are not followed: add it to files.links if that is safe"
            )
        }
        return listed
    }

    /// Searches breadth first, and also in the directories that links lead to.
    private func findLinkedDirectories(in root: String) -> [String] {
        let start: String = environment.canonicalPath(of: root)
        var (pending, visited): (ArraySlice<String>, Set<String>) = ([start], [start])
        var (found, budget): (Set<String>, Int) = ([], Self.linkSearchLimits.entries)
        while budget > 0, let directory = pending.popFirst() {
            let entries: ArraySlice<String> = environment.paths(matching: directory + "/*").prefix(budget)
            budget -= entries.count
            for entry in entries {
                let target: String = environment.canonicalPath(of: entry)
                if !(start + "/").hasPrefix(target.withTrailingSlash), visited.insert(target).inserted {
                    pending.append(target)
                }
                guard target != entry, !(target + "/").hasPrefix(start + "/") else { continue }
                let isDirectory: Bool = !environment.paths(matching: target + "/.").isEmpty
                found.insert(
                    isDirectory ? target : RouteMatchBuilder.withoutTrailingSlash(Self.baseDirectory(of: target))
                )
            }
        }
        let named: Set<String> = Set(found.map { naming($0, like: root) })
        let usable: Set<String> = named.filter { !root.hasPrefix($0.withTrailingSlash) }
        return named.filter { directory in !usable.contains { directory.hasPrefix($0 + "/") } }.sorted()
    }

    /// Names a directory through the links in the root's own path, such as `current`, so that it follows deployments.
    private func naming(_ directory: String, like root: String) -> String {
        var parent: String = root
        while parent.contains("/") {
            let resolved: String = environment.canonicalPath(of: parent)
            if (directory + "/").hasPrefix(resolved + "/") { return parent + directory.dropFirst(resolved.count) }
            parent = String(Self.baseDirectory(of: parent).dropLast())
        }
        return directory
    }
}
