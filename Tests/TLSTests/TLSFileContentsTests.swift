import Glibc
import Testing

@testable import TLS

@Suite("Certificate and CRL files")
struct TLSFileContentsTests {
    @Test("an oversized file is rejected with a message that states the limit", arguments: [1, 3])
    func tooLarge(mebibytes: Int) throws {
        var name = Array("/tmp/apus-list-XXXXXX".utf8CString)
        let descriptor = mkstemp(&name)
        let path = String(decoding: name.dropLast().map { UInt8(bitPattern: $0) }, as: UTF8.self)
        defer {
            close(descriptor)
            unlink(path)
        }
        let maxSize = mebibytes << 20
        try #require(ftruncate(descriptor, maxSize) == 0)
        #expect(try TLSFileContents(path: path, maxSize: maxSize).bytes.count == maxSize)
        try #require(ftruncate(descriptor, maxSize + 1) == 0)
        let failure = #expect(throws: TLSFileError.self) { try TLSFileContents(path: path, maxSize: maxSize) }
        #expect(failure?.description.contains("is larger than \(mebibytes) MiB;") == true)
    }
}
