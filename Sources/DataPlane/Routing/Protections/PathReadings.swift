import HTTPWire

/// The ways in which backends split a path differently from Apus.
enum PathReadings {
    /// The spellings that a backend may take for ordinary text, each group with an escape that normalization keeps.
    private static let ambiguities: [(spellings: [String], escape: String)] = [
        (["%2f", "%2F"], "%252f"), (["%5c", "%5C", "\\"], "%255c"), ([";"], "%3b"),
    ]

    /// Whether a backend that decodes a raw path before parsing it finds a host at its start, as in `/%2Fhost/a`.
    @inline(never)
    static func hasEncodedHost(_ path: UnsafeRawBufferPointer) -> Bool {
        guard path.count > 1, !path[1].isLetterOrDigit, path.contains(UInt8(ascii: "%")) else { return false }
        let slashes: [String] = ["%2f", "%2F", "%5c", "%5C", "\\"]
        return self.replacing(slashes, in: Array(path.prefix(4)), with: "/").starts(with: "//".utf8)
    }

    /// Returns a raw path as normalized by backends that keep its encoded slashes, backslashes or parameters, or that
    /// find a host in it.
    static func alternatives(of path: UnsafeRawBufferPointer) -> [[UInt8]] {
        guard !RequestPath.isNormalized(path) else { return [] }
        var readings: [[UInt8]] = [Array(path)]
        for (spellings, escape) in self.ambiguities {
            let kept: [[UInt8]] = readings.map { self.replacing(spellings, in: $0, with: escape) }
            if kept[0] != readings[0] { readings += kept }
        }
        var paths: [[UInt8]] = readings.dropFirst().map { $0.withUnsafeBytes { RequestPath.normalized($0) } }
        if self.hasEncodedHost(path) {
            let rest: ArraySlice<UInt8> = RequestPath.normalized(path).dropFirst().drop { $0 != LenientPath.slash }
            paths.append([LenientPath.slash] + rest.dropFirst())
        }
        return paths
    }

    private static func replacing(_ spellings: [String], in path: [UInt8], with escape: String) -> [UInt8] {
        let patterns: [[UInt8]] = spellings.map { Array($0.utf8) }
        var (result, rest): ([UInt8], ArraySlice<UInt8>) = ([], path[...])
        while let byte = rest.first {
            let length: Int? = patterns.first { rest.starts(with: $0) }?.count
            if length == nil { result.append(byte) } else { result += escape.utf8 }
            rest = rest.dropFirst(length ?? 1)
        }
        return result
    }
}
