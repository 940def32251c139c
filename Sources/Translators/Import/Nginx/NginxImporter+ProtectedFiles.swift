import ConfigurationReader

// Imports the `internal` locations from which backends have files sent with X-Accel-Redirect.
extension NginxImporter {
    /// A directory for `protected_files`, with the location that defines it.
    struct ProtectedDirectory {
        let mapping: NginxDirectoryMapping
        let location: NginxLocation
        /// The scope inside the location.
        let scope: NginxScope
    }

    /// The directives that shape a download, which Apus takes from the backend's route.
    private static let downloadDirectives: [String] = [
        "add_header", "expires", "charset", "default_type", "types", "etag", "gzip", "gzip_static", "access_log",
        "error_page",
    ]

    /// Returns the directories that the backend of a scope may name.
    func protectedFiles(in scope: NginxScope) -> [ProtectedDirectory] {
        let ignored: [String] = scope.peek("proxy_ignore_headers").flatMap(\.arguments)
        guard !ignored.contains(where: { $0.lowercased() == "x-accel-redirect" }) else { return [] }
        return scope.serverIndex.downloadLocations.compactMap { location in
            guard let directory = protectedDirectory(of: location, in: scope) else {
                let advice: String =
                    "responses with X-Accel-Redirect to this location become errors: set protected_files, "
                    + "or make the backend send the file"
                diagnostics.add(.broken, location.directive.origin, advice)
                return nil
            }
            return directory
        }
    }

    /// The `protected_files` of a backend's route; reports the settings that downloads lose.
    func protectedFilesSetting(in scope: NginxScope) -> Setting? {
        var settings: Settings = Settings()
        for directory in protectedFiles(in: scope) {
            settings[[directory.mapping.prefix + "/"]] = .text(directory.mapping.directory)
            reportDifferences(of: directory, from: scope)
        }
        return settings.isEmpty ? nil : .mapping(settings)
    }

    /// Returns nil unless the location simply sends the files of a directory to every client that `scope` admits.
    private func protectedDirectory(of location: NginxLocation, in scope: NginxScope) -> ProtectedDirectory? {
        guard let prefix = location.directoryPrefix, !prefix.isEmpty,
            scope.location(for: prefix + "/x")?.directive == location.directive
        else { return nil }
        let target: NginxScope = scope.scope(for: prefix + "/x")
        let hasRules: Bool = location.directive.descendants.contains {
            ["location", "if", "return", "rewrite"].contains($0.name) || Self.contentHandlerDirectives.contains($0.name)
                || $0.name == "try_files" && $0.arguments != ["$uri", "=404"]
        }
        guard !hasRules, !hasAccessRules(in: target, missingFrom: scope), let mapping = target.directoryMapping,
            prefix.hasPrefix(mapping.prefix)
        else { return nil }
        let directory: String = mapping.directory + prefix.dropFirst(mapping.prefix.count)
        return ProtectedDirectory(
            mapping: NginxDirectoryMapping(prefix: prefix, directory: directory),
            location: location,
            scope: target
        )
    }

    private func reportDifferences(of directory: ProtectedDirectory, from scope: NginxScope) {
        let (location, target): (NginxLocation, NginxScope) = (directory.location, directory.scope)
        _ = reportUnsupportedDirectives(location.directive.block ?? [])
        let differing: [String] = Self.downloadDirectives.filter {
            target.peek($0).map(\.text) != scope.peek($0).map(\.text)
        }
        if !differing.isEmpty {
            reportBehaviorDifference(
                location.directive,
                "downloads get the \(differing.joined(separator: ", ")) of the backend's route, not of this location"
            )
        }
        for name in ["limit_req", "limit_conn"] where scope.peek(name).isEmpty {
            guard let limit = target.peek(name).first else { continue }
            diagnostics.add(
                .unprotected,
                limit.origin,
                "downloads are not limited: add the limit to the backend's route"
            )
        }
        guard location.kind != .priorityPrefix else { return }
        let regex: NginxLocation? = scope.serverIndex.regexLocations.lazy.map(\.location)
            .prefix { $0.directive != location.directive }
            .first { (directory.mapping.prefix + "/")[...].mayBePrefixOfPath(matchingRegex: $0.pathPattern) }
        guard let regex else { return }
        reportBehaviorDifference(
            location.directive,
            "all downloads come from this location, even those that match a regex such as '\(regex.pathPattern)'"
        )
    }
}
