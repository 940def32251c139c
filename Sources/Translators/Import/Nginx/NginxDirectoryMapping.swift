import ConfigurationReader

/// States that the request paths below a prefix name the files below a directory.
///
/// Neither ends in a slash, so the prefix of a `root` is empty.
struct NginxDirectoryMapping {
    let prefix: String
    let directory: String
}

extension NginxLocation {
    /// The directory that all matching paths are in, for a prefix or a regex such as `^/a/` or `^/a/(.*)$`.
    var directoryPrefix: String? {
        if isPrefix { return String(pathPattern.dropLast(pathPattern.hasSuffix("/") ? 1 : 0)) }
        guard let (prefix, rest) = leadingDirectories,
            ["/", "/.*", "/.*$", "/(.*)", "/(.*)$", "/(.+)", "/(.+)$", "(/.*)", "(/.*)$"].contains(rest)
        else { return nil }
        return prefix
    }

    /// The whole directories at the start of an anchored regex, and the rest of the regex.
    private var leadingDirectories: (prefix: String, rest: Substring)? {
        guard kind == .regex, !ignoresCase, pathPattern.hasPrefix("^/") else { return nil }
        let literal: Substring = pathPattern.dropFirst().prefix(while: \.isLiteralInPathRegex)
        let rest: Substring = pathPattern[literal.endIndex...]
        return literal.hasSuffix("/") ? (String(literal.dropLast()), "/" + rest) : (String(literal), rest)
    }

    /// Interprets a file name such as `/srv/app/$1`, if the regex has one group for all that follows a directory.
    func directoryMapping(of fileName: String) -> NginxDirectoryMapping? {
        guard let (prefix, rest) = leadingDirectories, fileName.hasSuffix("$1"),
            rest.count(where: { "()|".contains($0) }) == 2, [")$", ".*)", ".+)"].contains(where: rest.hasSuffix),
            rest.hasPrefix("(/") || rest.hasPrefix("/(") && fileName.hasSuffix("/$1")
        else { return nil }
        return NginxDirectoryMapping(prefix: prefix, fixedDirectory: String(fileName.dropLast(2)))
    }
}

extension NginxDirectoryMapping {
    /// Returns nil unless the directory is absolute, constant and not `/`.
    fileprivate init?(prefix: String, fixedDirectory: String) {
        let directory: String = RouteMatchBuilder.withoutTrailingSlash(fixedDirectory)
        guard directory.hasPrefix("/"), directory != "/", !directory.contains("$") else { return nil }
        self.init(prefix: prefix, directory: directory)
    }
}

extension NginxScope {
    /// The effective `root` or `alias`, unless it depends on the request in another way.
    var directoryMapping: NginxDirectoryMapping? {
        guard let directive = rootDirective, let text = uniqueExpansion(directive.firstArgument) else { return nil }
        guard directive.name == "alias" else { return NginxDirectoryMapping(prefix: "", fixedDirectory: text) }
        guard let owner = aliasLocation else { return nil }
        guard owner.isPrefix else { return isDirectlyInside(owner) ? owner.directoryMapping(of: text) : nil }
        // Without its slash, the alias of /a/ would run into the file's name.
        guard text.hasSuffix("/") || !owner.pathPattern.hasSuffix("/") else { return nil }
        return owner.directoryPrefix.flatMap { NginxDirectoryMapping(prefix: $0, fixedDirectory: text) }
    }

    /// The location whose `alias` is in effect, which nested locations inherit.
    var aliasLocation: NginxLocation? {
        guard let alias = rootDirective, alias.name == "alias" else { return nil }
        return enclosingLocations.last { $0.block?.contains(alias) == true }.map(NginxLocation.init)
    }
}
