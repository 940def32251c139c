import NIOCore
import TestSupport
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import Backends

/// Body matching in HTTP health checks.
@Suite(.sockets) struct HealthCheckResponseReaderTests {
    /// Returns the outcome of a response that arrives in these chunks, optionally followed by a close.
    private func outcome(
        of chunks: [String],
        expecting content: HealthCheck.Content = .bytes(Array("fine".utf8)),
        closing: Bool = false
    ) throws -> HealthCheckResponseReader.Outcome {
        var request = HealthCheck.Request()
        request.expectedBody = content
        var check = HealthCheck.defaults
        check.kind = .http(request)
        let body = try #require(try HealthCheckBodyMatcher(check))
        var response = HealthCheckResponseReader(body: (body, statuses: request.expectedStatuses))
        for chunk in chunks {
            let outcome = response.read(ByteBuffer(string: chunk))
            if outcome != .incomplete { return outcome }
        }
        return closing ? response.outcomeAtEndOfInput() : .incomplete
    }

    private static let missing = HealthCheckResponseReader.Outcome.invalid("status 200, but not the expected body")

    @Test(arguments: [
        "Content-Length: 9\r\n\r\nall fine!", "Transfer-Encoding: chunked\r\n\r\n6\r\nall fi\r\n3\r\nne!\r\n0\r\n\r\n",
        "Content-Length: 900\r\n\r\nfine and more to come", "\r\nfine",
    ])
    func expected_text_is_found_with_any_framing_and_split(rest: String) throws {
        let response = "HTTP/1.1 200 OK\r\n\(rest)"
        #expect(try self.outcome(of: [response]) == .status(200))
        #expect(try self.outcome(of: response.unicodeScalars.map(String.init)) == .status(200))
    }

    @Test(arguments: [
        "Content-Length: 4\r\n\r\nFINE", "Content-Length: 0\r\n\r\n",
        "Transfer-Encoding: chunked\r\n\r\n3\r\nfin\r\n0\r\n\r\n",
    ])
    func a_complete_body_without_the_text_fails(rest: String) throws {
        let response = "HTTP/1.1 200 OK\r\n\(rest)"
        #expect(try self.outcome(of: [response]) == Self.missing)
        #expect(try self.outcome(of: response.unicodeScalars.map(String.init)) == Self.missing)
    }

    @Test func eof_ends_a_close_delimited_body() throws {
        #expect(try self.outcome(of: ["HTTP/1.1 200 OK\r\n\r\nfin"]) == .incomplete)
        #expect(try self.outcome(of: ["HTTP/1.1 200 OK\r\n\r\nfin"], closing: true) == Self.missing)
        let cut = "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nfin"
        #expect(try self.outcome(of: [cut], closing: true) == .invalid(nil))
    }

    @Test func a_regex_matches_the_whole_body() throws {
        let response = "HTTP/1.1 200 OK\r\nContent-Length: 17\r\n\r\n{\"state\": \"busy\"}"
        for (expression, isFound) in [
            ("\"(ready|busy)\"", true), ("^\\{.*\\}$", true), ("busy$", false), ("idle", false),
        ] {
            for chunks in [[response], response.unicodeScalars.map(String.init)] {
                let expected: HealthCheckResponseReader.Outcome = isFound ? .status(200) : Self.missing
                #expect(try self.outcome(of: chunks, expecting: .regex(expression)) == expected, "\(expression)")
            }
        }
    }

    @Test func an_unexpected_status_fails_before_the_body_arrives() throws {
        #expect(try self.outcome(of: ["HTTP/1.1 503 No\r\nContent-Length: 9\r\n\r\n"]) == .status(503))
    }

    @Test func only_the_start_of_a_long_body_is_searched() throws {
        let filler = String(repeating: "x", count: HealthCheckBodyMatcher.maxSearchedBytes - 4)
        let head = "HTTP/1.1 200 OK\r\nContent-Length: 1000000\r\n\r\n"
        #expect(try self.outcome(of: [head, filler, "fine"]) == .status(200))
        #expect(try self.outcome(of: [head, filler, "xfine"]) == Self.missing)
        #expect(try self.outcome(of: [head, filler, "xxxx"], expecting: .regex("y")) == Self.missing)
    }

    @Test func the_outcome_is_independent_of_how_a_response_is_split_fuzz() async throws {
        let samples = [
            "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nall fine!", "HTTP/1.1 200 OK\r\n\r\nfine",
            "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n6\r\nall fi\r\n3\r\nne!\r\n0\r\n\r\n",
        ]
        let changes = [
            "\r\n", "\n", " ", "0", "5", "fine", "fi", "200", "503", "100", ":", "chunked", "Content-Length: 2\r\n",
        ]
        try await checkProperty(1_000) { generator in
            let response = generator.mutated(generator.element(samples), changes: 3, pieces: changes)
            guard response.utf8.allSatisfy({ $0 < 0x80 }) else { return }
            let chunks = generator.randomChunks(of: Array(response.utf8)).map { String(decoding: $0, as: UTF8.self) }
            let isClosing = generator.chance(50)
            let whole = try self.outcome(of: [response], closing: isClosing)
            let found = try self.outcome(of: chunks, closing: isClosing)
            // A malformed head may be known before its end.
            if Set([found, whole].map { "\($0)" }) == ["incomplete", "invalid(nil)"] { return }
            try #require(found == whole, "\(response.debugDescription)")
        }
    }
}
