import Testing

@testable import FastCGI

@Suite struct FPMStatusPageTests {
    private static let head: String =
        "Expires: Thu, 01 Jan 1970 00:00:00 GMT\r\nCache-Control: no-cache, no-store, must-revalidate, max-age=0\r\n"

    /// Decodes a script's output, which arrives in pieces of `step` bytes.
    private func translate(_ output: String, hides: Bool = true, step: Int = 1_000) throws -> String {
        let records: [UInt8] =
            [1, 6, 0, 1, 0, UInt8(output.utf8.count), 0, 0] + output.utf8 + [1, 3, 0, 1, 0, 8, 0, 0]
            + [UInt8](repeating: 0, count: 8)
        var (decoder, http) = (ResponseDecoder(isHeadRequest: false, hidesStatusPage: hides), [UInt8]())
        for start in stride(from: 0, to: records.count, by: step) {
            try records[start...].prefix(step).withUnsafeBytes { try decoder.decode($0) { http += $0 } }
        }
        return String(decoding: http, as: UTF8.self)
    }

    @Test(arguments: ["\r\npool:   www", "\r\n{\"pool\":\"www\"}", "Content-Encoding: gzip\r\n\r\nxyz"], [1, 1_000])
    func thePageBecomesA404(rest: String, step: Int) throws {
        let expected = "HTTP/1.1 404 Not Found\r\nConnection: close\r\nContent-Length: 0\r\n\r\n"
        #expect(try translate(Self.head + rest, step: step) == expected)
        #expect(try translate(Self.head + rest, hides: false).hasPrefix("HTTP/1.1 200 "))
    }

    @Test(arguments: [head + "\r\n", head + "\r\npoo", head + "\r\n{\"status\":1}", "A: b\r\n\r\npool: ours"])
    func anApplicationsPageIsUnchanged(output: String) throws {
        #expect(try translate(output) == translate(output, hides: false))
    }
}
