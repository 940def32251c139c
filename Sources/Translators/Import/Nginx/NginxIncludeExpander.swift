import ConfigurationReader

/// Parses nginx files and replaces each `include` with the directives of its files.
struct NginxIncludeExpander {
    private static let maxIncludedFiles: Int = 10_000
    /// Standard nginx files that may be missing, because their usual contents do not affect proxying.
    private static let standardFileNames: Set<String> = [
        "mime.types", "fastcgi_params", "fastcgi.conf", "uwsgi_params", "scgi_params",
    ]
    private static let standardDirectivePrefixes: [String] = ["types", "uwsgi_", "scgi_"]
    /// A `fastcgi_param` that stands for each missing file, since it hides those of the enclosing blocks.
    private static let standardParams: [String: [String]] = [
        "fastcgi_params": ["REMOTE_USER", "$remote_user"],
        "fastcgi.conf": ["SCRIPT_FILENAME", "$document_root$fastcgi_script_name"],
    ]

    let baseDirectory: NginxBaseDirectory
    private(set) var directives: [NginxDirective] = []
    private(set) var diagnostics: [ImportDiagnostic] = []

    private let environment: any ConfigurationEnvironment
    /// The canonical paths of the files being expanded, outermost first.
    private var includeStack: [String] = []
    /// The canonical path of each file included so far, with repetitions.
    private var includedFiles: [String] = []
    /// Whether an input file includes a missing file by name, so that nginx itself could not start with these files.
    private var hasMissingInclude: Bool = false
    private var locationCount: Int = 0
    /// The indices in `diagnostics` of unreadable text for which no block has been closed yet.
    private var unreadable: [Int] = []

    /// Expands the input files.
    ///
    /// A file that another input file includes applies only where it is included.
    init(files: [SourceFile], environment: any ConfigurationEnvironment) throws(Importer.Failure) {
        self.environment = environment
        var parsed: [NginxBaseDirectory.ParsedFile] = []
        for file in files {
            parsed.append((file.name, try NginxParser.parseDirectives(of: file.text, file: file.name)))
        }
        baseDirectory = NginxBaseDirectory(inputs: parsed)
        for file in files { reportConfigurationDump(file) }
        hasMissingInclude = parsed.flatMap(\.directives).withDescendants.contains {
            $0.name == "include" && !Self.isGlob($0.firstArgument) && isMissing(resolve($0.firstArgument))
        }

        var expanded: [NginxBaseDirectory.ParsedFile] = []
        for file in parsed {
            let path: String = environment.canonicalPath(of: file.path)
            if includedFiles.contains(path) { continue }
            includeStack = [path]
            expanded.append((path, try expand(file.directives)))
        }
        directives = expanded.filter { !includedFiles.contains($0.path) }.flatMap(\.directives)
        // The top level of a main file cannot have access rules.
        if !directives.contains(where: { ["http", "stream"].contains($0.name) }) {
            var root: NginxDirective = NginxDirective(
                name: "http",
                block: directives,
                position: FilePosition(file: "", line: 1)
            )
            close(&root, ifUnreadableSince: 0)
            directives = root.block ?? []
        }
    }

    /// Denies all clients in a block if part of it, which may have held access rules, could not be read.
    private mutating func close(_ directive: inout NginxDirective, ifUnreadableSince start: Int) {
        // These blocks affect requests outside them, so the enclosing block is closed instead.
        guard unreadable.count > start, !["map", "geo", "if", "limit_except"].contains(directive.name) else { return }
        defer { unreadable.removeSubrange(start...) }
        guard ["http", "stream", "server", "location"].contains(directive.name) else { return }
        for index in unreadable[start...] { diagnostics[index].severity = .denied }
        directive = directive.closed(because: diagnostics[unreadable[start]])
    }

    private mutating func expand(_ block: [NginxDirective]) throws(Importer.Failure) -> [NginxDirective] {
        var expanded: [NginxDirective] = []
        for var directive in block {
            if directive.name == "include" {
                expanded += try expand(include: directive)
                continue
            }
            let start: Int = unreadable.count
            if let inner = directive.block { directive.block = try expand(inner) }
            close(&directive, ifUnreadableSince: start)
            if directive.hidesAccessRules {
                unreadable.append(diagnostics.count)
                report(directive, .notImported, "this unknown block has access rules: move them out, and import again")
            }
            if directive.name == "location" {
                directive.locationID = locationCount
                locationCount += 1
            }
            expanded.append(directive)
        }
        return expanded
    }

    private mutating func expand(include: NginxDirective) throws(Importer.Failure) -> [NginxDirective] {
        let pattern: String = resolve(include.firstArgument)
        var paths: [String] = environment.paths(matching: pattern)
        let name: String = String(pattern.split(separator: "/").last ?? "")
        let isStandardFile: Bool = Self.standardFileNames.contains(name)
        if Self.isGlob(include.firstArgument) {
            reportUnreadableDirectories(of: pattern, hasMatches: !paths.isEmpty, for: include)
        } else if !isStandardFile {
            paths = [pattern]
        }
        var contents: [NginxDirective] = []
        for path in paths { contents += try expand(fileAt: path, for: include) }
        guard isStandardFile else {
            reportGuessedPath(pattern, hasMatches: !paths.isEmpty, for: include)
            return contents
        }

        report(include, .unneeded, "backends set their own content types")
        contents.removeAll { Self.standardDirectivePrefixes.contains(where: $0.name.hasPrefix) }
        if paths.isEmpty, let arguments = Self.standardParams[name] {
            return [NginxDirective(name: "fastcgi_param", arguments: arguments, position: include.position)]
        }
        // A `types` directive without a block signals that other `types` blocks extend the standard MIME types.
        return contents + (name == "mime.types" ? [NginxDirective(name: "types", position: include.position)] : [])
    }

    private mutating func expand(fileAt path: String, for include: NginxDirective) throws(Importer.Failure)
        -> [NginxDirective]
    {
        let bytes: [UInt8]
        do throws(ConfigurationFileReadError) {
            bytes = try environment.readFile(at: path)
        } catch {
            reportUnreadable(path, error, for: include)
            return []
        }
        let canonicalPath: String = environment.canonicalPath(of: path)
        if includeStack.contains(canonicalPath) {
            report(include, .notImported, "the file includes itself")
            return []
        }
        guard includedFiles.count < Self.maxIncludedFiles else {
            unreadable.append(diagnostics.count)
            report(include, .notImported, "the limit of \(Self.maxIncludedFiles) included files is exceeded")
            return []
        }
        includedFiles.append(canonicalPath)
        includeStack.append(canonicalPath)
        defer { includeStack.removeLast() }
        return try expand(try NginxParser.parseDirectives(of: SourceFile(name: path, bytes: bytes).text, file: path))
    }

    /// Returns the local path or glob for the argument of an `include`.
    ///
    /// If an absolute path matches nothing, the base directory is tried in place of /etc/nginx, because the
    /// configuration may have been copied from another host.
    private func resolve(_ path: String) -> String {
        guard path.hasPrefix("/") else { return baseDirectory.path + path }
        let candidates: [String] = [
            path, baseDirectory.path + path.replacing(NginxBaseDirectory.defaultPath, with: ""),
        ]
        return candidates.first { !environment.paths(matching: $0).isEmpty }
            ?? candidates.last { !environment.paths(matching: NginxImporter.baseDirectory(of: $0)).isEmpty } ?? path
    }

    private static func isGlob(_ path: String) -> Bool { path.contains { "*?[".contains($0) } }

    /// Reports the output of `nginx -T`, in which the included files follow the main file.
    private mutating func reportConfigurationDump(_ file: SourceFile) {
        let start: String = "# configuration file "
        guard file.text.contains(start) else { return }
        let headings: Int = file.text.lazyLines.count {
            $0.hasPrefix(start) && $0.hasSuffix(":")
        }
        guard headings > 1 else { return }
        let advice: String =
            "the files in this dump, and their access rules, are applied to the whole http block, not where they are included: pass the path of nginx.conf instead"
        diagnostics.append(
            ImportDiagnostic(
                severity: .changed,
                position: FilePosition(file: file.name, line: 1),
                directive: "output of nginx -T",
                advice: advice
            )
        )
    }

    /// Reports an `include` that depends on a guessed base directory, unless it has just been reported as unreadable.
    private mutating func reportGuessedPath(_ path: String, hasMatches: Bool, for include: NginxDirective) {
        let usesBaseDirectory: Bool = !path.hasPrefix("/") || path != include.firstArgument
        let isReported: Bool =
            diagnostics.last?.position == include.position && diagnostics.last?.directive == include.text
        guard usesBaseDirectory, baseDirectory.isGuessed, !isReported else { return }
        let advice: String =
            "resolved as \(path)\(hasMatches ? "" : " (no such files)"), but nginx uses the directory of nginx.conf and may load other files and access rules: pass the path of nginx.conf instead"
        report(include, .changed, advice)
    }

    /// Reports the directories in which nginx may find files that this process cannot list.
    private mutating func reportUnreadableDirectories(of glob: String, hasMatches: Bool, for include: NginxDirective) {
        var directories: [String] = []
        var parent: String = NginxImporter.baseDirectory(of: glob)
        while Self.isGlob(parent) {
            directories += environment.paths(matching: parent)
            parent = NginxImporter.baseDirectory(of: String(parent.dropLast()))
        }
        if !hasMatches, !parent.isEmpty {
            if isMissing(parent), isOptional(include.firstArgument, missingDirectory: parent) {
                let advice: String = "\(parent) does not exist: if nginx's host has it, copy it and import again"
                return report(include, .notImported, advice)
            }
            directories.append(parent)
        }
        for directory in directories {
            do throws(ConfigurationFileReadError) {
                _ = try environment.readFile(at: directory)
            } catch {
                if error != .directory { reportUnreadable(directory, error, for: include) }
            }
        }
    }

    /// Whether a wildcard's directory may be missing on nginx's host too, as opposed to not having been copied.
    private func isOptional(_ glob: String, missingDirectory: String) -> Bool {
        if hasMissingInclude || baseDirectory.isGuessed && !glob.hasPrefix("/") { return false }
        // A pattern such as `custom[.]conf` is the idiom for an optional file.
        if !glob.contains(where: "*?".contains) { return true }
        let standard: String = NginxBaseDirectory.defaultPath
        let isCopy: Bool =
            glob.hasPrefix(standard)
            && !environment.canonicalPath(of: baseDirectory.path + ".").hasPrefix(String(standard.dropLast()))
        let parent: String = NginxImporter.baseDirectory(of: String(missingDirectory.dropLast()))
        return !isCopy && (parent.isEmpty || parent != "/" && !isMissing(parent))
            && !AccessControlNames.matches(glob.split(separator: "/").suffix(2).joined(separator: "/"))
    }

    private func isMissing(_ path: String) -> Bool {
        do throws(ConfigurationFileReadError) {
            _ = try environment.readFile(at: path)
            return false
        } catch {
            return error == .failure("No such file or directory")
        }
    }

    private mutating func reportUnreadable(
        _ path: String,
        _ error: ConfigurationFileReadError,
        for include: NginxDirective
    ) {
        let reason: String = if case .failure(let reason) = error { reason } else { "Is a directory" }
        let advice: String =
            "cannot read \(path) (\(reason)): make it readable or remove the include, and import again"
        unreadable.append(diagnostics.count)
        report(include, .notImported, advice)
    }

    private mutating func report(_ include: NginxDirective, _ severity: ImportDiagnostic.Severity, _ advice: String) {
        diagnostics.append(
            ImportDiagnostic(severity: severity, position: include.position, directive: include.text, advice: advice)
        )
    }
}

extension NginxDirective {
    /// The block with rules that deny all clients in it and in its servers and locations.
    fileprivate func closed(because cause: ImportDiagnostic) -> Self {
        guard let block, ["http", "stream", "server", "location"].contains(name) else { return self }
        var rules: [Self] = [Self(name: "deny", arguments: ["all"], position: cause.position)]
        // Only a stream server has `proxy_pass` outside a location.
        if name == "location" || name == "server" && !block.contains(where: { $0.name == "proxy_pass" }) {
            let comment: String = "CLOSED: \(cause.directive): \(cause.advice)"
            rules.append(Self(name: "return", arguments: ["403"], position: cause.position, comments: [comment]))
        }
        var copy: Self = self
        copy.block = rules + block.map { $0.closed(because: cause) }
        return copy
    }
}
