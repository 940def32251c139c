import Base
import HTTPWire
import Logs
import NIOCore
import TestSupport
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import Proxy
@testable import Routing

@Suite("Truncation of long log lines", .sockets, DedicatedThreadsTrait.cpuBound) struct LogLineTruncatorTests {
    private func object(_ members: [(String, String)]) -> [UInt8] {
        var line = ByteBuffer(string: "{\"time\":\"2026-12-22T13:00:00.001Z\"")
        for (name, value) in members {
            line.writeString(",\"\(name)\":\"")
            line.writeJSONEscaped(value)
            line.writeString("\"")
        }
        line.writeString(",\"status\":200}\n")
        return Array(line.readableBytesView)
    }

    @Test func keeps_all_json_fields() throws {
        let agent = "Mozilla \"5\" " + String(repeating: "é\\", count: 1_000)
        let line = self.object([("target", "/a?b=:\"c"), ("user_agent", agent), ("referer", "")])
        let short = LogLineTruncator(object: line).truncated(to: 500)
        #expect((480...500).contains(short.count) && short.last == UInt8(ascii: "\n"))
        let members = try #require(FlatJSONParser.members(of: short.dropLast()))
        #expect(members["shortened"] == .true && members["status"] == .number(200))
        #expect(members["target"] == .string("/a?b=:\"c") && members["referer"] == .string(""))
        guard case .string(let text)? = members["user_agent"] else {
            Issue.record("it has no user_agent")
            return
        }
        #expect(text.hasPrefix("Mozilla \"5\" ") && text.hasSuffix("…"))
    }

    @Test func line_that_fits_exactly_is_unchanged() async throws {
        let directory = try TemporaryDirectory()
        let destination = Configuration.Log.AccessDestination.file(directory.file("file"))
        let agent = String(repeating: "x", count: 1_000)
        let whole = self.object([("user_agent", agent)])
        var settings = Configuration.Log(level: .info, accessDestination: destination)
        settings.maxMessageSize = whole.count
        let log = PerLoopAccessLogBuffer(try #require(AccessLog(settings, counts: LogLossCounters())))
        log.append(ByteBuffer(bytes: whole), to: [0])
        log.append(ByteBuffer(bytes: self.object([("user_agent", agent + "x")])), to: [0])
        log.flush()
        #expect(await log.log.outputs[0].writer.flush())
        let lines = try #require(TemporaryDirectory.content(of: directory.file("file"))).split(separator: 10)
        #expect(lines.count == 2 && Array(lines[0]) == whole.dropLast() && lines[1].count < whole.count)
        #expect(FlatJSONParser.members(of: lines[1])?["shortened"] == .true)
    }

    private func line(_ template: String, _ head: String, maxLine: Int) -> [UInt8] {
        let template = AccessLogTemplate(Template(template, isAccessLogFormat: true))
        var kept = ByteBuffer()
        template.captureConnectionFields(
            into: &kept,
            clock: .now,
            millisecond: 0,
            client: "192.0.2.1",
            listener: "web",
            tls: nil
        )
        _ = Sample.withRequest(head) { parser, bytes in
            template.captureRequestFields(
                into: &kept,
                from: RequestView(parser, bytes),
                version: .http11,
                requestID: "id"
            )
        }
        var output = Array("before\n".utf8)
        template.captureResultFields(into: &kept, from: AccessLogResultFields(status: 200, byteCounts: (0, 123)))
        template.writeLine(capturedValues: kept, maxLineLength: maxLine, into: &output)
        #expect(output.starts(with: "before\n".utf8))
        return Array(output.dropFirst("before\n".utf8.count))
    }

    private static let combined =
        #"${client_ip} - - [c] "${request}" ${status} ${bytes_out} "${referer}" "${user_agent}""#

    @Test func keeps_the_columns_of_the_combined_format() {
        let agent = "a \"b\" " + String(repeating: "é", count: 1_000)
        let target = "/" + String(repeating: "a", count: 3_000)
        let head = "GET \(target) HTTP/1.1\r\nHost: a\r\nReferer: /b\r\nUser-Agent: \(agent)\r\n\r\n"
        let line = String(decoding: self.line(Self.combined, head, maxLine: 400), as: UTF8.self)
        #expect((380...400).contains(line.utf8.count), "\(line)")
        let form =
            #/192\.0\.2\.1 - - \[c\] "GET /a+… HTTP/1\.1" 200 123 "/b" "a \\x22b\\x22 (\\xc3\\xa9)+…"\n/#
        #expect(line.wholeMatch(of: form) != nil, "\(line)")
    }

    @Test(arguments: 60...63) func a_json_template_is_cut_between_characters(maxLine: Int) {
        let head = "GET / HTTP/1.1\r\nUser-Agent: \(String(repeating: "👩", count: 100))\r\nHost: a\r\n\r\n"
        let line = self.line(#"{"a":${user_agent},"b":${status}}"#, head, maxLine: maxLine)
        let text = String(validating: line, as: UTF8.self) ?? ""
        #expect(line.count <= maxLine && text.wholeMatch(of: #/\{"a":"👩+\\u2026","b":200\}\n/#) != nil, "\(text)")
    }

    @Test func oversized_template_text_is_cut() {
        let text = String(repeating: "é", count: 600)
        let line = self.line("\(text) ${status}", "GET / HTTP/1.1\r\n\r\n", maxLine: 1_024)
        #expect(String(decoding: line, as: UTF8.self) == String(repeating: "é", count: 510) + "…\n")
    }

    @Test func random_lines_fit_and_stay_well_formed_fuzz() async throws {
        let pieces = ["a", "\"", "\\", "é", "€", "👩", "\u{7F}", "\t", ":", "\\u00c3", "12345678", ",", "}", "…"]
        try await checkProperty(1_000) { generator in
            var members: [(String, String)] = []
            for fieldIndex in 0..<1 + generator.below(6) {
                let text = generator.text(of: pieces, below: 20)
                members.append(("m\(fieldIndex)", String(repeating: text, count: 1 + generator.below(20))))
            }
            let line = self.object(members)
            let maxSize = 250 + generator.below(1_000)
            guard line.count > maxSize else { return }
            let short = LogLineTruncator(object: line).truncated(to: maxSize)
            // No more is removed than necessary. An escaped character takes up to 24 bytes.
            let most = maxSize - members.count * 24 - 30
            try #require(short.count <= maxSize && short.count > most, "\(short.count) of \(maxSize)")
            let read = try #require(FlatJSONParser.members(of: short.dropLast()), "\(short)")
            try #require(read.count == members.count + 3)
            for (name, value) in members {
                let shown = value.utf8.map { String(Unicode.Scalar($0)) }.joined()
                guard case .string(let text)? = read[name] else { throw NoText() }
                try #require(text == shown || text.unicodeScalars.last == "…")
                let beginning = text == shown ? shown[...] : text.dropLast()
                let bytes = beginning.unicodeScalars.map { UInt8(truncatingIfNeeded: $0.value) }
                try #require(value.utf8.starts(with: bytes) && String(validating: bytes, as: UTF8.self) != nil)
            }
        }
    }

    private struct NoText: Error {}
}
