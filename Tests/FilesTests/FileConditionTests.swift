import HTTPWire
import Testing

@testable import Files

@Suite("Conditional and range requests")
struct FileConditionTests {
    /// A file last modified on Sun, 06 Nov 1994 08:49:37 GMT.
    private let file = StaticFileMetadata(size: 10, modificationTime: 784_111_777)

    private func verdict(_ headers: KeyValuePairs<String, String>) -> Preconditions.Outcome? {
        let headers = Dictionary(uniqueKeysWithValues: headers.map { ($0.key, $0.value) })
        return Preconditions { Array((headers["\($0)"] ?? "").utf8) }?.evaluate(on: file)
    }

    @Test("the ETag matches nginx's, which browsers may have cached")
    func tag() {
        #expect(String(decoding: file.etag, as: UTF8.self) == "\"2ebc98a1-a\"")
    }

    @Test(
        "ranges",
        arguments: [
            ("bytes=0-3", Preconditions.Outcome.partial(0..<4)), ("bytes=4-", .partial(4..<10)),
            ("bytes=-3", .partial(7..<10)),
            ("bytes=8-99999999999999999999", .partial(8..<10)), ("bytes=-99", .partial(0..<10)),
            ("BYTES=1-1", .partial(1..<2)),
            ("bytes=10-", .rangeNotSatisfiable), ("bytes=-0", .rangeNotSatisfiable),
            ("bytes=99999999999999999999-", .rangeNotSatisfiable),
            ("bytes=3-2", .whole), ("bytes=0-1,3-4", .whole), ("bytes=a-b", .whole), ("bytes=", .whole),
            ("bytes=-", .whole),
            ("bytes= 1-2, ", .partial(1..<3)), ("lines=1-2", .whole), ("bytes=+1-2", .whole),
        ]
    )
    func ranges(range: String, verdict: Preconditions.Outcome) {
        #expect(self.verdict(["range": range]) == verdict)
    }

    @Test("a current cached copy yields 304")
    func copies() {
        let tag = String(decoding: file.etag, as: UTF8.self)
        #expect(verdict([:]) == nil)
        #expect(verdict(["if-none-match": "\"a,*,b\""]) == .whole)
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
        let tag = String(decoding: file.etag, as: UTF8.self)
        #expect(verdict(["if-match": tag]) == .whole)
        #expect(verdict(["if-match": "W/\(tag)"]) == .preconditionFailed)
        #expect(verdict(["if-unmodified-since": "Sun, 06 Nov 1994 08:49:36 GMT"]) == .preconditionFailed)
    }

    @Test("If-Range resumes a download only if the file is unchanged")
    func downloads() {
        let tag = String(decoding: file.etag, as: UTF8.self)
        #expect(verdict(["range": "bytes=2-", "if-range": tag]) == .partial(2..<10))
        #expect(verdict(["range": "bytes=2-", "if-range": "Sun, 06 Nov 1994 08:49:37 GMT"]) == .partial(2..<10))
        #expect(verdict(["range": "bytes=2-", "if-range": "\"x\""]) == .whole)
        #expect(verdict(["range": "bytes=2-", "if-range": "Mon, 07 Nov 1994 08:49:37 GMT"]) == .whole)
    }
}
