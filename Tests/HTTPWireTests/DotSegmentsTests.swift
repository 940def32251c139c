import HTTPWire
import Testing

@Suite("Dot segments of paths")
struct DotSegmentsTests {
    /// The path without dot segments, written into memory of just its size; nil when it is rejected.
    private func resolved(_ path: String) -> String? {
        Array(path.utf8).withUnsafeBytes { bytes in
            let memory = UnsafeMutableRawBufferPointer.allocate(byteCount: bytes.count, alignment: 1)
            defer { memory.deallocate() }
            return DotSegments.writeResolvedPath(bytes, into: memory).map {
                String(decoding: memory[..<$0], as: UTF8.self)
            }
        }
    }

    private func occur(in path: String) -> Bool {
        Array(path.utf8).withUnsafeBytes { DotSegments.arePresent(in: $0) }
    }

    @Test(
        "dot segments are resolved according to RFC 3986",
        arguments: [
            ("/debian/./Packages", "/debian/Packages"), ("/a/b/c/./../../g", "/a/g"), ("/./a", "/a"), ("/a/.", "/a/"),
            ("/a/..", "/"), ("/a/b/..", "/a/"), ("/a/b/../", "/a/"), ("/..", "/"), ("/../../a", "/a"), ("/.", "/"),
            ("/x/%2e%2E/a", "/a"), ("/x/.%2e/a", "/a"), ("/x/%2E/a", "/x/a"), ("/a//../b", "/a/b"),
            ("/a//b/../c", "/a//c"),
            ("/a/.../b/./c", "/a/.../b/c"), ("/.a/./..b/c..", "/.a/..b/c.."), ("/ü/../ö", "/ö"),
        ]
    )
    func resolution(path: String, expected: String) {
        #expect(occur(in: path))
        #expect(resolved(path) == expected)
    }

    @Test(
        "resolution never introduces a leading double slash",
        arguments: [
            ("/x/..//a", "/a"), ("/.//a", "/a"), ("/..////a", "/a"), ("/x/..//", "/"), ("/x/../", "/"),
            ("//x/./y", "//x/y"),
            ("//x/../y", "//y"), ("//../..//y", "/y"),
        ]
    )
    func slashes(path: String, expected: String) {
        #expect(resolved(path) == expected)
    }

    @Test(
        "resolution rejects a leading encoded slash or backslash",
        arguments: ["/x/../%2fa", "/./%2Fa", "/x/../\\a", "/..//%5ca"]
    )
    func hiddenSlashes(path: String) {
        #expect(resolved(path) == nil)
    }

    @Test(
        "other paths have no dot segments",
        arguments: ["", "/", "*", "/a", "/...", "/a./.b", "/..;x", "/x%2f..%2fa", "/a\\..\\b", "/%2e%2", "/%252e/a"]
    )
    func others(path: String) {
        #expect(!occur(in: path))
    }
}
