import HTTPWire

/// The script that a request runs.
package struct Script: Sendable, Equatable {
    /// The path below the application's root.
    package let name: [UInt8]
    /// The decoded rest of the request path; empty if there is none.
    package let pathInfo: [UInt8]

    package init(name: [UInt8], pathInfo: [UInt8] = []) { (self.name, self.pathInfo) = (name, pathInfo) }
}

/// Chooses the script for a request path, from the configuration alone.
package struct ScriptRule: Sendable, Hashable {
    package static let indexFileName: String = "index.php"

    /// The scripts that a URL may name.
    package var scripts: [ScriptPattern]
    /// Whether a path may continue after a script.
    package var allowsPathInfo: Bool
    /// The script for all other paths, if any.
    package var fallback: String?
    /// Whether the fallback gets the whole path as `PATH_INFO`.
    package var fallbackGetsPath: Bool

    package init(
        scripts: [ScriptPattern] = [],
        allowsPathInfo: Bool = false,
        fallback: String? = "/index.php",
        fallbackGetsPath: Bool = false
    ) {
        (self.scripts, self.allowsPathInfo) = (scripts, allowsPathInfo)
        (self.fallback, self.fallbackGetsPath) = (fallback, fallbackGetsPath)
    }

    /// Returns the script for a path as the request spells it; nil if none may run.
    ///
    /// The path is normalized as for route matching, so a route and this rule never see different scripts. But
    /// a URL names no script if normalization has to remove a `;` parameter or replace a backslash for that.
    package func script(for rawPath: UnsafeRawBufferPointer) -> Script? {
        guard RequestPath.isUnambiguous(rawPath) else { return nil }
        let path: [UInt8] = RequestPath.isNormalized(rawPath) ? Array(rawPath) : RequestPath.normalized(rawPath)
        guard path.first == .slash else { return nil }
        let literalCount: Int? = Self.countBeforeParameterOrBackslash(in: rawPath)
        if self.allowsPathInfo,
            let end = path.indices.prefix(literalCount ?? path.count).dropFirst().first(where: {
                path[$0] == .slash && self.lists(path[..<$0])
            })
        {
            return Script(name: Array(path[..<end]), pathInfo: Self.pathInfo(of: rawPath, after: end))
        }
        if literalCount == nil, self.lists(path[...]) { return Script(name: path) }
        if literalCount == nil, path.last == .slash, !self.scripts.isEmpty {
            let index: [UInt8] = path + Self.indexFileName.utf8
            if self.lists(index[...]) { return Script(name: index) }
        }
        guard let fallback = self.fallback.map({ Array($0.utf8) }) else { return nil }
        // Frameworks read `/index.php/admin` as `/admin`, which a route may protect.
        if path.starts(with: fallback), !self.lists(fallback[...]) { return nil }
        return Script(name: fallback, pathInfo: self.fallbackGetsPath ? Self.pathInfo(of: rawPath, after: 0) : [])
    }

    /// Returns the script for a configured path.
    package func script(for path: String) -> Script? { Array(path.utf8).withUnsafeBytes { self.script(for: $0) } }

    /// Whether a URL may name the script at this path.
    package func lists(_ path: String) -> Bool { self.lists(Array(path.utf8)[...]) }

    private func lists(_ path: ArraySlice<UInt8>) -> Bool { self.scripts.contains { $0.matches(path) } }

    /// The length of the normalized path before its first `;`, `\` or `%5C`; nil if it has none.
    private static func countBeforeParameterOrBackslash(in rawPath: UnsafeRawBufferPointer) -> Int? {
        let end: Int? = rawPath.indices.first { index in
            switch rawPath[index] {
            case UInt8(ascii: ";"), UInt8(ascii: "\\"): true
            case UInt8(ascii: "%"):
                rawPath[index...].starts(with: "%5c".utf8) || rawPath[index...].starts(with: "%5C".utf8)
            default: false
            }
        }
        return end.map { RequestPath.normalized(UnsafeRawBufferPointer(rebasing: rawPath[..<$0])).count }
    }

    /// Decodes what follows the first `count` bytes of the normalized path.
    private static func pathInfo(of rawPath: UnsafeRawBufferPointer, after count: Int) -> [UInt8] {
        let start: Int = RequestPath.normalizedWithOffsets(rawPath).ends[count]
        let rest: [UInt8] = RequestPath.decoded(UnsafeRawBufferPointer(rebasing: rawPath[start...]))
        return rest.first == .slash ? rest : [.slash] + rest
    }
}
