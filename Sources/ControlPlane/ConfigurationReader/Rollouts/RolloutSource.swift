import ApusConfiguration

/// The files to roll out: a configuration file with its includes, maps and error pages.
package struct RolloutSource {
    package struct Failure: Error, Equatable {
        package var message: String
    }

    /// The files, starting with the main one, whose directory the paths are relative to.
    package private(set) var files: [(path: String, bytes: [UInt8])] = []
    /// The files that each `include` pattern matches.
    package private(set) var includePatterns: [(pattern: String, paths: [String])] = []

    /// Collects a file and the files that it references by relative path.
    ///
    /// Validation is left to the nodes, which report errors with line numbers.
    ///
    /// - Parameters:
    ///   - path: The main file.
    ///   - environment: Reads files of up to the size limit.
    ///   - limits: The maximum total size in bytes, and the maximum number of files.
    /// - Throws: If a file is unreadable, outside the directory or over a limit.
    package init(path: String, in environment: any ConfigurationEnvironment, limits: (size: Int, files: Int))
        throws(Failure)
    {
        let directory = path.lastIndex(of: "/").map { String(path[...$0]) } ?? ""
        // The files still to be collected, each with the source location that references it and whether it is YAML configuration.
        var waiting: [(path: String, location: String, isYAML: Bool)] = [
            (String(path.dropFirst(directory.count)), "", true)
        ]
        var (names, size): (Set<String>, Int) = ([], 0)
        while let (written, location, isYAML) = waiting.popLast() {
            guard let name = RolloutConfigurationFiles.normalizedPath(written) else {
                throw Failure(message: "\(location)\(written) is outside the directory of \(path); move it there")
            }
            guard names.insert(name).inserted else { continue }
            if isYAML, !files.isEmpty, name.contains(where: { "*?[".contains($0) }) {
                let paths = environment.paths(matching: directory + name).map { String($0.dropFirst(directory.count)) }
                    .sorted()
                includePatterns.append((name, paths))
                waiting += paths.filter { !$0.contains { "*?[".contains($0) } }.map { ($0, location, true) }
                continue
            }
            do throws(ConfigurationFileReadError) {
                files.append((name, try environment.readFile(at: directory + name)))
            } catch {
                let reason = if case .failure(let reason) = error { reason } else { "it is a directory" }
                throw Failure(message: "\(location)\(directory + name) cannot be read: \(reason)")
            }
            size += files[files.count - 1].bytes.count
            guard files.count <= limits.files, size <= limits.size else {
                throw Failure(
                    message:
                        "\(location)\(name) exceeds the limit of \(limits.files) files and \(limits.size >> 20) MiB"
                )
            }
            guard isYAML, let document = try? YAMLDocument.read(files[files.count - 1].bytes, file: name) else {
                continue
            }
            let own = name.lastIndex(of: "/").map { String(name[...$0]) } ?? ""
            for (values, isInclude) in [
                (document["include"]?.stringValues ?? [], true), (document.referencedFiles, false),
            ] {
                for (text, line) in values where !text.hasPrefix("/") && !text.contains("${") {
                    waiting.append((isInclude ? own + text : text, "\(directory + name):\(line): ", isInclude))
                }
            }
        }
    }
}

extension YAMLDocument {
    /// All strings in the value, each with its line number.
    fileprivate var stringValues: [(text: String, line: Int)] {
        switch value {
        case .text(let text): [(text, line)]
        case .list(let elements): elements.flatMap(\.stringValues)
        case .mapping(let entries): entries.flatMap(\.document.stringValues)
        }
    }

    private var children: [YAMLDocument] {
        switch value {
        case .text: []
        case .list(let elements): elements
        case .mapping(let entries): entries.map(\.document)
        }
    }

    /// The map and error page files that the configuration references.
    fileprivate var referencedFiles: [(text: String, line: Int)] {
        let listeners = self["listeners"]?.children ?? []
        let routes = listeners.flatMap { $0["routes"].map { [$0] + $0.children } ?? [] }
        let pages = (listeners + routes).compactMap { $0["error_pages"] }.flatMap(\.children)
        let tables = (self["maps"]?.children ?? []).flatMap { map in
            VariableMapDefinition.Kind.allCases.compactMap { map[$0.rawValue] }
        }
        // A table under `maps` is either a file path or inline entries. Keep only the paths, which are YAML nodes without children.
        return (pages + tables.filter(\.children.isEmpty)).flatMap(\.stringValues)
    }
}
