package import ApusConfiguration
import Cryptography
package import Statistics

/// A shared configuration with the files that come along: its includes, maps and error pages.
package struct ConfigurationBundle: Packable, Sendable, Equatable {
    package struct File: Packable, Sendable, Equatable {
        /// Relative to the first file.
        package var path = ""
        package var bytes: [UInt8] = []

        package init() {}

        init(_ path: String, _ bytes: [UInt8]) { (self.path, self.bytes) = (path, bytes) }

        package mutating func pack(_ packer: inout Packer) {
            packer.text(&path)
            packer.data(&bytes)
        }
    }

    /// The files that a pattern of `include` stands for.
    private struct Match: Packable, Equatable {
        var pattern = ""
        var paths: [String] = []

        mutating func pack(_ packer: inout Packer) {
            packer.text(&pattern)
            packer.texts(&paths)
        }
    }

    package struct Fault: Error, Equatable {
        package var text: String
    }

    /// Bytes of all files together, and how many there may be.
    package static let limits = (size: 64 << 20, files: 2_000)
    /// Bytes of a packed bundle at most.
    package static let packedSizeMax = limits.size + (2 << 20)

    /// The configuration's own file first.
    package private(set) var files: [File] = []
    private var patterns: [Match] = []

    package init() {}

    /// Gathers a file and what it names by relative paths.
    ///
    /// Its mistakes are left to the nodes, which tell them with their lines.
    ///
    /// - Parameters:
    ///   - path: The file's.
    ///   - surroundings: Has the files, of any size up to the limit.
    /// - Throws: What cannot come along.
    package init(path: String, in surroundings: any Surroundings) throws(Fault) {
        let folder = path.lastIndex(of: "/").map { String(path[...$0]) } ?? ""
        // Each with the place that names it, and whether it is a part of the configuration itself.
        var waiting: [(path: String, place: String, isYAML: Bool)] = [(String(path.dropFirst(folder.count)), "", true)]
        while let (written, place, isYAML) = waiting.popLast() {
            guard let name = SharedPart.plain(written) else {
                throw Fault(text: "\(place)\(written) is outside of the folder of \(path); move it there")
            }
            guard !files.contains(where: { $0.path == name }) else { continue }
            if isYAML, !files.isEmpty, name.contains(where: { "*?[".contains($0) }) {
                let paths = surroundings.paths(matching: folder + name).map { String($0.dropFirst(folder.count)) }
                    .sorted()
                patterns.append(Match(pattern: name, paths: paths))
                waiting += paths.filter { !$0.contains { "*?[".contains($0) } }.map { ($0, place, true) }
                continue
            }
            do throws(UnreadableFile) {
                files.append(File(name, try surroundings.bytes(of: folder + name)))
            } catch {
                let reason = if case .failure(let reason) = error { reason } else { "it is a directory" }
                throw Fault(text: "\(place)\(folder + name) cannot be read: \(reason)")
            }
            guard files.count <= Self.limits.files, files.reduce(0, { $0 + $1.bytes.count }) <= Self.limits.size else {
                throw Fault(
                    text:
                        "\(place)\(name) is too much: \(Self.limits.files) files and \(Self.limits.size >> 20) MiB come along"
                )
            }
            guard isYAML, let document = try? Document.read(files[files.count - 1].bytes, file: name) else { continue }
            let own = name.lastIndex(of: "/").map { String(name[...$0]) } ?? ""
            for (values, isInclude) in [(document["include"]?.texts ?? [], true), (document.companions, false)] {
                for (text, line) in values where !text.hasPrefix("/") && !text.contains("${") {
                    waiting.append((isInclude ? own + text : text, "\(folder + name):\(line): ", isInclude))
                }
            }
        }
    }

    package var matches: [String: [String]] {
        Dictionary(patterns.map { ($0.pattern, $0.paths) }) { first, _ in first }
    }

    /// What a packed bundle is known by.
    package static func hash(of packed: [UInt8]) -> String {
        SHA256.hash(packed).prefix(16).map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
    }

    package mutating func pack(_ packer: inout Packer) {
        packer.list(&files)
        packer.list(&patterns)
    }
}

extension Document {
    /// All texts in a value, each with its line.
    fileprivate var texts: [(text: String, line: Int)] {
        switch value {
        case .text(let text): [(text, line)]
        case .list(let elements): elements.flatMap(\.texts)
        case .mapping(let entries): entries.flatMap(\.document.texts)
        }
    }

    private var inner: [Document] {
        switch value {
        case .text: []
        case .list(let elements): elements
        case .mapping(let entries): entries.map(\.document)
        }
    }

    /// The files of maps and error pages that a configuration names.
    fileprivate var companions: [(text: String, line: Int)] {
        let listeners = self["listeners"]?.inner ?? []
        let routes = listeners.flatMap { $0["routes"].map { [$0] + $0.inner } ?? [] }
        let pages = (listeners + routes).compactMap { $0["error_pages"] }.flatMap(\.inner)
        let tables = (self["maps"]?.inner ?? []).flatMap { map in ValueMap.Kind.allCases.compactMap { map[$0.rawValue] }
        }
        // A table that is no text has its entries in the configuration itself.
        return (pages + tables.filter(\.inner.isEmpty)).flatMap(\.texts)
    }
}
