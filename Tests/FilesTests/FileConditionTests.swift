import Testing

@testable import Files

@Suite("Conditional and range requests")
struct FileConditionTests {
    /// A file last modified on Sun, 06 Nov 1994 08:49:37 GMT.
    private let file = StaticFileMetadata(size: 10, modified: 784_111_777)

    private func verdict(_ fields: KeyValuePairs<String, String>) -> FilePreconditions.Outcome? {
        let fields = Dictionary(uniqueKeysWithValues: fields.map { ($0.key, $0.value) })
        return FilePreconditions { Array((fields["\($0)"] ?? "").utf8) }?.verdict(on: file)
    }

    @Test("the ETag matches nginx's, which browsers may have cached")
    func tag() {
        #expect(String(decoding: file.tag, as: UTF8.self) == "\"2ebc98a1-a\"")
    }

    @Test(
        "ranges",
        arguments: [
            ("bytes=0-3", FilePreconditions.Outcome.part(0..<4)), ("bytes=4-", .part(4..<10)), ("bytes=-3", .part(7..<10)),
            ("bytes=8-99999999999999999999", .part(8..<10)), ("bytes=-99", .part(0..<10)), ("BYTES=1-1", .part(1..<2)),
            ("bytes=10-", .outside), ("bytes=-0", .outside), ("bytes=99999999999999999999-", .outside),
            ("bytes=3-2", .whole), ("bytes=0-1,3-4", .whole), ("bytes=a-b", .whole), ("bytes=", .whole),
            ("bytes=-", .whole),
            ("lines=1-2", .whole), ("bytes=+1-2", .whole),
        ]
    )
    func ranges(range: String, verdict: FilePreconditions.Outcome) {
        #expect(self.verdict(["range": range]) == verdict)
    }

    @Test("a current cached copy yields 304")
    func copies() {
        let tag = String(decoding: file.tag, as: UTF8.self)
        #expect(verdict([:]) == nil)
        for match in [tag, "W/\(tag)", "\"x\", \(tag)", "*"] {
            #expect(verdict(["if-none-match": match]) == .notModified)
        }
        #expect(verdict(["if-none-match": "\"x\""]) == .whole)
        for date in [
            "Sun, 06 Nov 1994 08:49:37 GMT", "Sunday, 06-Nov-94 08:49:37 GMT", "Sun Nov  6 08:49:37 1994",
            "Mon, 07 Nov 1994 08:49:37 GMT",
        ] {
            #expect(verdict(["if-modified-since": date]) == .notModified, "\(date)")
        }
        #expect(verdict(["if-modified-since": "Sun, 06 Nov 1994 08:49:36 GMT"]) == .whole)
        #expect(verdict(["if-modified-since": "yesterday"]) == .whole)
        // The ETag takes precedence over the date.
        #expect(verdict(["if-none-match": "\"x\"", "if-modified-since": "Mon, 07 Nov 1994 08:49:37 GMT"]) == .whole)
    }

    @Test("a failed precondition yields 412")
    func versions() {
        let tag = String(decoding: file.tag, as: UTF8.self)
        #expect(verdict(["if-match": tag]) == .whole)
        #expect(verdict(["if-match": "W/\(tag)"]) == .failed)
        #expect(verdict(["if-unmodified-since": "Sun, 06 Nov 1994 08:49:36 GMT"]) == .failed)
    }

    @Test("If-Range resumes a download only if the file is unchanged")
    func downloads() {
        let tag = String(decoding: file.tag, as: UTF8.self)
        #expect(verdict(["range": "bytes=2-", "if-range": tag]) == .part(2..<10))
        #expect(verdict(["range": "bytes=2-", "if-range": "Sun, 06 Nov 1994 08:49:37 GMT"]) == .part(2..<10))
        #expect(verdict(["range": "bytes=2-", "if-range": "\"x\""]) == .whole)
        #expect(verdict(["range": "bytes=2-", "if-range": "Mon, 07 Nov 1994 08:49:37 GMT"]) == .whole)
    }
}
