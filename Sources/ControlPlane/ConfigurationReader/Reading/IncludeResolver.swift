import ApusConfiguration

/// Reads a configuration file and its includes into one tree.
///
/// Each section belongs to one file, except that `listeners`, `pools` and `maps` may span several, and that a file may
/// make ``SiteAdditions``. Included files follow the including file.
struct IncludeResolver {
    /// The maximum number of files in a configuration.
    static let maxFiles = 4_096
    /// The top-level configuration sections whose entries may be spread over several files.
    private static let mergeableSections: Set<String> = ["listeners", "pools", "maps"]
    /// The additional top-level sections whose entries may come from both local files and a cluster-wide configuration rollout.
    private static let sectionsMergeableWithRollout: Set<String> = ["certificates"]

    private let report: ValidationReport
    private var environment: any ConfigurationEnvironment
    /// Where each file was included, keyed by its path with symbolic links resolved.
    private var includeLocationsByPath: [String: SourceLocation] = [:]
    /// The stack of included files that remain to be read.
    private var pendingFiles: [PendingFile] = []
    private var totalBytes = 0
    /// Whether all included files were read; if not, validation would wrongly report their entries as missing.
    private var allFilesWereRead = true
    private var sections: [ConfigurationTree.Entry] = []
    /// The index of each top-level section in `sections`, by name.
    private var sectionIndicesByName: [String: Int] = [:]
    private var entryLocations: [String: SourceLocation] = [:]
    /// The entries that later files add to each section, by its index.
    private var laterEntries: [Int: [ConfigurationTree.Entry]] = [:]
    private var additions: SiteAdditions

    /// An included file that has not been read yet, with the `include` entry that references it.
    private struct PendingFile {
        var path: String
        var field: ConfigurationValue
    }

    /// Creates a resolver that adds errors to `report`, in which the main file must already be registered.
    init(report: ValidationReport, environment: any ConfigurationEnvironment) {
        self.report = report
        self.environment = environment
        self.additions = SiteAdditions(report: report)
    }

    /// Returns the merged tree; reports an error and returns nil if a file cannot be read.
    mutating func mergedTree(
        of bytes: [UInt8],
        atPath path: String,
        rollout rolloutFiles: RolloutConfigurationFiles? = nil
    )
        -> ConfigurationTree?
    {
        includeLocationsByPath[environment.canonicalPath(of: path)] = SourceLocation(line: 1, column: 1)
        guard var root = parseFile(bytes, fileIndex: 0, path: path) else { return nil }
        // Return a root that is not a mapping unchanged; the caller reports that error.
        guard case .mapping(let entries) = root.value else { return root }
        addSections(entries, fromFile: path)
        while let next = pendingFiles.popLast() { read(next) }
        if let rolloutFiles {
            report.beginRolloutFiles(rolloutFiles)
            environment = SandboxedRolloutEnvironment(rolloutFiles: rolloutFiles, hostEnvironment: environment)
            let location = sectionIndicesByName["rollout"].map { sections[$0].keyLocation } ?? root.location
            pendingFiles = [
                PendingFile(
                    path: rolloutFiles.mainFileName,
                    field: ConfigurationValue(value: .invalid, location: location, keyPath: "rollout", report: report)
                )
            ]
            while let next = pendingFiles.popLast() { read(next) }
        }
        guard allFilesWereRead else { return nil }
        for (index, later) in laterEntries {
            if case .mapping(let first) = sections[index].tree.value {
                sections[index].tree.value = .mapping(first + later)
            }
        }
        root.value = .mapping(sections)
        additions.apply(to: &root)
        return root
    }

    private mutating func parseFile(_ bytes: [UInt8], fileIndex: Int, path: String) -> ConfigurationTree? {
        func fail(_ message: String, at location: SourceLocation) {
            var location = location
            location.fileIndex = fileIndex
            report.addError(message, at: location)
        }
        totalBytes += bytes.count
        guard totalBytes <= Configuration.maxFileBytes else {
            let remedy = "shorten the file or split it across nodes"
            let what = fileIndex == 0 ? "" : " together with the configuration files read before it"
            // The message omits the actual size, which is unknown because an oversized file is only partly read.
            fail(
                "must be at most \(Configuration.maxFileBytes >> 20) MiB\(what); \(remedy)",
                at: SourceLocation(line: 1, column: 1)
            )
            return nil
        }
        do throws(YAMLSourceText.Problem) {
            let text = try YAMLSourceText.decodeForYAMLParser(bytes)
            report.setSourceText(text, ofFileAt: fileIndex)
            let insertions = VariableExpander(environment: environment, baseDirectory: Self.directory(of: path))
            return YAMLReader.makeTree(of: text, report: report, fileIndex: fileIndex, expander: insertions)
        } catch {
            fail(error.message, at: error.location)
            return nil
        }
    }

    /// Reads an included file and adds its sections.
    private mutating func read(_ file: PendingFile) {
        let shown = DiagnosticFormatter.sanitized(file.path)
        let identity = environment.canonicalPath(of: file.path)
        if let other = includeLocationsByPath[identity] {
            allFilesWereRead = false
            let isFirst = other == SourceLocation(line: 1, column: 1)
            let reason =
                isFirst
                ? "is the main configuration file" : "is included already at \(report.formattedLocation(of: other))"
            file.field.reportError("\(shown) \(reason); include each file once, for example with conf.d/*.yaml")
            return
        }
        includeLocationsByPath[identity] = file.field.location
        guard includeLocationsByPath.count <= Self.maxFiles else {
            if allFilesWereRead {
                file.field.reportError("must be at most \(Self.maxFiles) files in total; merge some of them")
            }
            allFilesWereRead = false
            return
        }
        do throws(ConfigurationFileReadError) {
            let bytes = try environment.readFile(at: file.path)
            let source = report.addSourceFile(named: file.path)
            guard let tree = parseFile(bytes, fileIndex: source, path: file.path) else {
                allFilesWereRead = false
                return
            }
            guard case .mapping(let entries) = tree.value else {
                allFilesWereRead = false
                let expected = "must be a mapping with keys such as listeners and pools"
                report.addError("\(expected), got \(tree.value.displayText)", at: tree.location)
                return
            }
            addSections(entries, fromFile: file.path)
        } catch {
            allFilesWereRead = false
            switch error {
            case .directory:
                file.field.reportError("\(shown) is a directory; write \(shown)/*.yaml for the files in it")
            case .failure(let reason): file.field.reportError("\(shown) cannot be read: \(reason)")
            }
        }
    }

    /// Adds a file's sections and queues its includes.
    private mutating func addSections(_ entries: [ConfigurationTree.Entry], fromFile path: String) {
        // Keys with the `x-` prefix only hold YAML anchors.
        for section in entries where !section.key.hasPrefix("x-") && isSectionAllowed(section) {
            guard let entry = section.keyLocation.fileIndex == 0 ? section : additions.take(from: section) else {
                continue
            }
            if entry.key == "include" {
                pendingFiles += includedFiles(of: entry, in: Self.directory(of: path)).reversed()
            } else if let index = sectionIndicesByName[entry.key] {
                merge(entry, intoSectionAt: index)
            } else {
                sectionIndicesByName[entry.key] = sections.count
                sections.append(entry)
                if Self.mergeableSections.union(Self.sectionsMergeableWithRollout).contains(entry.key),
                    case .mapping(let named) = entry.tree.value
                {
                    for one in named { entryLocations["\(entry.key).\(one.key)"] = one.keyLocation }
                }
            }
        }
    }

    /// Reports an error and returns false if a rollout contains a section that only the host's local files may set.
    private func isSectionAllowed(_ entry: ConfigurationTree.Entry) -> Bool {
        guard report.rollout != nil else { return true }
        let field = ConfigurationValue(
            value: entry.tree.value,
            location: entry.keyLocation,
            keyPath: DiagnosticFormatter.sanitized(entry.key),
            report: report,
            schemaPath: entry.key
        )
        field.requireAllowedKey()
        return field.isKeyAllowed
    }

    /// Merges a section that an earlier file also defines.
    private mutating func merge(_ entry: ConfigurationTree.Entry, intoSectionAt index: Int) {
        let isSplit = report.rollout != nil && Self.sectionsMergeableWithRollout.contains(entry.key)
        guard Self.mergeableSections.contains(entry.key) || isSplit, case .mapping(let more) = entry.tree.value,
            case .mapping = sections[index].tree.value
        else {
            let location = report.formattedLocation(of: sections[index].keyLocation)
            report.addError(
                "is already defined at \(location); keep one"
                    + (entry.key == "log" ? ", or only 'access.outputs' here" : ""),
                path: DiagnosticFormatter.sanitized(entry.key),
                at: entry.keyLocation
            )
            return
        }
        for one in more {
            let path = "\(entry.key).\(one.key)"
            if let owner = entryLocations[path] {
                let remedy: String = entry.key == "listeners" ? "only 'routes' here" : "one"
                let message =
                    "is already defined at \(report.formattedLocation(of: owner)); give it another name, or keep \(remedy)"
                report.addError(
                    message,
                    path: DiagnosticFormatter.keyPath(entry.key, appending: one.key),
                    at: one.keyLocation
                )
            } else {
                entryLocations[path] = one.keyLocation
                laterEntries[index, default: []].append(one)
            }
        }
    }

    /// The files that an `include` names, in their order.
    private func includedFiles(of entry: ConfigurationTree.Entry, in directory: String) -> [PendingFile] {
        let value = ConfigurationValue(
            value: entry.tree.value,
            location: entry.tree.location,
            keyPath: entry.key,
            report: report
        )
        return value.list(of: "files such as conf.d/*.yaml", limit: Self.maxFiles).flatMap { field -> [PendingFile] in
            guard let written = field.text(expecting: "a file, or a pattern such as conf.d/*.yaml") else { return [] }
            let path = written.hasPrefix("/") ? written : directory + written
            guard written.contains(where: { "*?[".contains($0) }) else {
                return [PendingFile(path: path, field: field)]
            }
            let found = environment.paths(matching: path)
            if found.isEmpty { field.reportWarning("no file matches \(DiagnosticFormatter.sanitized(path))") }
            return found.sorted { $0.utf8.lexicographicallyPrecedes($1.utf8) }.map {
                PendingFile(path: $0, field: field)
            }
        }
    }

    /// The base directory for a file's relative paths: empty, or with a trailing `/`.
    static func directory(of path: String) -> String {
        path.lastIndex(of: "/").map { String(path[...$0]) } ?? ""
    }
}
