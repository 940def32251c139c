package import ApusConfiguration
package import Base
import Cryptography

/// The files that a rollout distributes to all hosts: a configuration file with its includes, maps and error pages.
package struct ConfigurationBundle: BinaryPackable, Sendable, Equatable {
    package struct File: BinaryPackable, Sendable, Equatable {
        /// The file's path relative to the main configuration file.
        package var path = ""
        package var bytes: [UInt8] = []

        package init() {}

        init(_ path: String, _ bytes: [UInt8]) { (self.path, self.bytes) = (path, bytes) }

        package mutating func pack(_ packer: inout BinaryPacker) {
            packer.packString(&path)
            packer.packBytes(&bytes)
        }
    }

    /// The files that an `include` pattern matches.
    private struct GlobMatch: BinaryPackable, Equatable {
        var pattern = ""
        var paths: [String] = []

        mutating func pack(_ packer: inout BinaryPacker) {
            packer.packString(&pattern)
            packer.packStrings(&paths)
        }
    }

    package struct BundleError: Error, Equatable {
        package var message: String
    }

    /// A configuration bundle's maximum total size in bytes and maximum number of files.
    package static let limits = (size: 64 << 20, files: 8_192)
    /// The maximum size of a serialized configuration bundle in bytes.
    package static let maxPackedSize = limits.size + (2 << 20)

    /// The files, starting with the main configuration file.
    package private(set) var files: [File] = []
    private var includePatterns: [GlobMatch] = []

    package init() {}

    /// Bundles a file and the files that it references by relative path.
    ///
    /// Validation is left to the nodes, which report errors with line numbers.
    ///
    /// - Parameters:
    ///   - path: The main file.
    ///   - environment: Reads files of up to the bundle's size limit.
    /// - Throws: If a file cannot be bundled.
    package init(path: String, in environment: any ConfigurationEnvironment) throws(BundleError) {
        let directory = path.lastIndex(of: "/").map { String(path[...$0]) } ?? ""
        // The files still to be bundled, each with the source location that references it and whether it is YAML configuration.
        var waiting: [(path: String, location: String, isYAML: Bool)] = [
            (String(path.dropFirst(directory.count)), "", true)
        ]
        var (names, size): (Set<String>, Int) = ([], 0)
        while let (written, location, isYAML) = waiting.popLast() {
            guard let name = RolloutConfigurationFiles.normalizedPath(written) else {
                throw BundleError(message: "\(location)\(written) is outside the directory of \(path); move it there")
            }
            guard names.insert(name).inserted else { continue }
            if isYAML, !files.isEmpty, name.contains(where: { "*?[".contains($0) }) {
                let paths = environment.paths(matching: directory + name).map { String($0.dropFirst(directory.count)) }
                    .sorted()
                includePatterns.append(GlobMatch(pattern: name, paths: paths))
                waiting += paths.filter { !$0.contains { "*?[".contains($0) } }.map { ($0, location, true) }
                continue
            }
            do throws(ConfigurationFileReadError) {
                files.append(File(name, try environment.readFile(at: directory + name)))
            } catch {
                let reason = if case .failure(let reason) = error { reason } else { "it is a directory" }
                throw BundleError(message: "\(location)\(directory + name) cannot be read: \(reason)")
            }
            size += files[files.count - 1].bytes.count
            guard files.count <= Self.limits.files, size <= Self.limits.size else {
                throw BundleError(
                    message:
                        "\(location)\(name) exceeds the limit of \(Self.limits.files) files and \(Self.limits.size >> 20) MiB"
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

    package var pathsByIncludePattern: [String: [String]] {
        Dictionary(includePatterns.map { ($0.pattern, $0.paths) }) { first, _ in first }
    }

    /// The content hash that identifies a serialized configuration bundle.
    package static func contentHash(of packedBundle: [UInt8]) -> String {
        SHA256.hash(packedBundle).prefix(16).map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
    }

    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packList(&files)
        packer.packList(&includePatterns)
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
