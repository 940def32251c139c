import HTTPWire
import TestSupport
import Testing

@Suite("Paths, against references")
struct PathFuzzTests {
    private static let pieces = [
        "/", "/", "/", "a", "b", ".", "..", "/../", "/./", "//", "%2e", "%2E%2e", "%2f", "%5C", "\\", ";", ";x=1", "%",
        "%4", "%61",
        "%u0061", "...", "%3b", "%25", "?", "é",
    ]

    /// RFC 3986, section 5.2.4, as it is written there, for paths in which dots are not escaped.
    private func withoutDotSegments(_ path: String) -> String {
        var (input, output) = (path, "")
        while !input.isEmpty {
            if input.hasPrefix("/./") || input == "/." {
                input = "/" + input.dropFirst(3)
            } else if input.hasPrefix("/../") || input == "/.." {
                input = "/" + input.dropFirst(4)
                output = output.lastIndex(of: "/").map { String(output[..<$0]) } ?? ""
            } else {
                let segment = input.dropFirst().prefix { $0 != "/" }
                output += "/" + segment
                input = String(input.dropFirst(1 + segment.count))
            }
        }
        return output
    }

    /// The path without dot segments, written into memory of just its size; nil when it is rejected.
    private func resolved(_ path: String) -> String? {
        withGuardedBytes(path.utf8) { bytes in
            let memory = UnsafeMutableRawBufferPointer.allocate(byteCount: bytes.count, alignment: 1)
            defer { memory.deallocate() }
            return DotSegments.writeResolvedPath(bytes, into: memory).map {
                String(decoding: memory[..<$0], as: UTF8.self)
            }
        }
    }

    private func hasDotSegments(_ path: String) -> Bool {
        withGuardedBytes(path.utf8) { DotSegments.arePresent(in: $0) }
    }

    @Test("dot segments are resolved as RFC 3986 says, and never lead to two slashes at the beginning")
    func dotSegments() async throws {
        try await checkProperty(4_000) { generator in
            let path = "/" + generator.text(of: Self.pieces, below: 10)
            guard let found = resolved(path) else { return }
            try #require(found.hasPrefix("/") && !hasDotSegments(found), "\(path)")
            if !hasDotSegments(path) { try #require(found == path) }
            try #require(!found.hasPrefix("//") || path.hasPrefix("//"), "\(path)")
            // The reference does not decode escapes, and keeps leading empty segments.
            if !path.contains("%2"), !path.contains("//") { try #require(found == withoutDotSegments(path), "\(path)") }
        }
    }

    /// A naive reference implementation of path normalization.
    private func compared(_ path: [UInt8]) -> [UInt8] {
        var kept: [UInt8] = []
        var isParameter = false
        for byte in path {
            if "/\\".utf8.contains(byte) {
                isParameter = false
            } else if byte == UInt8(ascii: ";") {
                isParameter = true
            }
            if !isParameter { kept.append(byte) }
        }
        var decoded: [UInt8] = []
        while let byte = kept.first {
            kept.removeFirst()
            let digits = String(decoding: kept.prefix(2), as: UTF8.self)
            if byte == UInt8(ascii: "%"), digits.utf8.count == 2, digits.allSatisfy(\.isHexDigit),
                let value = UInt8(digits, radix: 16)
            {
                kept.removeFirst(2)
                decoded.append(value)
            } else {
                decoded.append(byte)
            }
        }
        var result: [UInt8] = []
        for byte in decoded {
            let byte = byte == UInt8(ascii: "\\") ? UInt8(ascii: "/") : byte
            if byte != UInt8(ascii: "/") || result.last != byte { result.append(byte) }
        }
        return result
    }

    @Test("normalization matches the reference, and unambiguous paths have no .. segment")
    func comparison() async throws {
        var clear = 0
        try await checkProperty(4_000) { generator in
            let path = Array(("/" + generator.text(of: Self.pieces, below: 10)).utf8)
            let (found, isPlain, isClear) = withGuardedBytes(path) { bytes in
                (RequestPath.normalized(bytes), RequestPath.isNormalized(bytes), RequestPath.isUnambiguous(bytes))
            }
            try #require(found == compared(path), "\(text(path))")
            if isPlain { try #require(found == path && isClear, "\(text(path))") }
            guard isClear else { return }
            clear += 1
            let segments = found.split(separator: UInt8(ascii: "/")).map { text($0) }
            try #require(!segments.contains(".") && !segments.contains(".."), "\(text(path))")
        }
        if FuzzSettings.triesAllSeeds { #expect(clear > 100, "there are clear ones") }
    }
}
