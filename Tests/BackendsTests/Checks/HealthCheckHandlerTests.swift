import NIOCore
import NIOEmbedded
import NIOSSL
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import Backends

@Suite(.sockets) struct HealthCheckHandlerTests {
    /// The results that a handler reported.
    private final class Outcome {
        var ends: [Int?] = []
    }

    private func outcome(of chunks: [String], expecting text: String? = nil, closing: Bool = true) throws -> [Int?] {
        let outcome = Outcome()
        var check = HealthCheck.defaults
        if let text { check.kind = .steps([.expect(.bytes(Array(text.utf8)))]) }
        let response =
            try HealthCheckScript(check).map(HealthCheckProbe.ExpectedResponse.script)
            ?? .response(HealthCheckResponseReader())
        let handler = HealthCheckHandler(expecting: response) { status, _ in
            outcome.ends.append(status)
        }
        handler.startScript { _ in }
        let channel = EmbeddedChannel(handler: handler)
        for chunk in chunks { try channel.writeInbound(ByteBuffer(string: chunk)) }
        if closing { _ = try channel.finish(acceptAlreadyClosed: true) }
        return outcome.ends
    }

    @Test func the_status_is_reported_once_the_head_is_complete() throws {
        for status in [200, 204, 301, 404, 500, 503, 599] {
            let head = "HTTP/1.1 \(status) X\r\nContent-Length: 5\r\n\r\n"
            #expect(try self.outcome(of: [head], closing: false) == [status])
        }
    }

    @Test func a_head_may_be_split_anywhere() throws {
        let response = "HTTP/1.1 200 OK\r\nServer: x\r\n\r\nhello"
        for split in 0...response.count {
            let chunks = [String(response.prefix(split)), String(response.dropFirst(split))].filter { !$0.isEmpty }
            #expect(try self.outcome(of: chunks) == [200])
        }
        #expect(try self.outcome(of: response.map(String.init)) == [200])
    }

    @Test(arguments: [
        "HTTP/1.1 200 OK\n\n", "HTTP/2.0 200 OK\r\n\r\n", "HTTP/1.1 200 OK\r\nbad header: x\r\n\r\n",
    ])
    func responses_are_parsed_leniently(response: String) throws {
        #expect(try self.outcome(of: [response]) == [200])
        #expect(try self.outcome(of: response.map(String.init)) == [200])
    }

    @Test func interim_responses_are_skipped() throws {
        let interim = "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n"
        #expect(try self.outcome(of: [interim + "HTTP/1.1 503 No\r\n\r\n"]) == [503])
        #expect(try self.outcome(of: (interim + "HTTP/1.1 200 OK\r\n\r\n").map(String.init)) == [200])
        #expect(try self.outcome(of: [interim]) == [nil])
    }

    @Test(arguments: [
        "garbage\r\n\r\n", "SSH-2.0-OpenSSH\r\n", "HTTP/1.1 20 OK\r\n\r\n",
        "HTTP/1.1 200 OK\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\n",
    ])
    func an_invalid_response_fails(response: String) throws {
        #expect(try self.outcome(of: [response]) == [nil])
        #expect(try self.outcome(of: response.map(String.init)) == [nil])
    }

    @Test func a_truncated_response_fails() throws {
        #expect(try self.outcome(of: []) == [nil])
        #expect(try self.outcome(of: ["HTTP/1.1 200 OK\r\nServer: x\r\n"]) == [nil])
    }

    @Test func an_oversized_head_fails_early() throws {
        let field = "X-Long: \(String(repeating: "x", count: 1_000))\r\n"
        let response = ["HTTP/1.1 200 OK\r\n"] + Array(repeating: field, count: 20)
        #expect(try self.outcome(of: response, closing: false) == [nil])
    }

    @Test func the_result_is_reported_once() throws {
        #expect(try self.outcome(of: ["HTTP/1.1 200 OK\r\n\r\n", "HTTP/1.1 500 No\r\n\r\n", "x"]) == [200])
        #expect(try self.outcome(of: ["garbage\n", "HTTP/1.1 200 OK\r\n\r\n"]) == [nil])
    }

    @Test(arguments: ["+PONG\r\n", "# Replication\r\nrole:master\r\n+PONG", "++PO+PONG"])
    func expected_text_matches_at_any_offset_and_split(response: String) throws {
        for chunks in [[response], response.unicodeScalars.map(String.init)] {
            #expect(
                try self.outcome(of: chunks, expecting: "+PONG", closing: false) == [
                    HealthCheckHandler.syntheticSuccessStatus
                ]
            )
        }
    }

    @Test func unexpected_text_fails() throws {
        #expect(try self.outcome(of: ["-LOADING\r\n"], expecting: "+PONG", closing: false) == [])
        #expect(try self.outcome(of: ["+PON"], expecting: "+PONG") == [nil])
        let talk = String(repeating: "x", count: 70_000)
        #expect(try self.outcome(of: [talk], expecting: "+PONG", closing: false) == [nil])
    }

    @Test func an_error_closes_the_connection() throws {
        let outcome = Outcome()
        let channel = EmbeddedChannel(handler: HealthCheckHandler { status, _ in outcome.ends.append(status) })
        try channel.connect(to: SocketAddress(ipAddress: "127.0.0.1", port: 80)).wait()
        channel.pipeline.fireErrorCaught(ChannelError.ioOnClosedChannel)
        channel.embeddedEventLoop.run()
        #expect(!channel.isActive && outcome.ends == [nil])
    }

    @Test func tls_errors_are_reported() throws {
        for (error, words) in [
            (NIOSSLExtraError.failedToValidateHostname, "TLS: backend certificate does not match"),
            (NIOSSLError.uncleanShutdown, nil),
            (NIOSSLError.handshakeFailed(.sslError([])), "TLS: backend does not support TLS"),
            (ChannelError.ioOnClosedChannel, nil),
        ] as [(any Error, String?)] {
            var reported: [String?] = []
            let channel = EmbeddedChannel(handler: HealthCheckHandler { reported.append($1) })
            try channel.connect(to: SocketAddress(ipAddress: "127.0.0.1", port: 80)).wait()
            channel.pipeline.fireErrorCaught(error)
            channel.pipeline.fireErrorCaught(ChannelError.ioOnClosedChannel)
            channel.embeddedEventLoop.run()
            let isAsExpected = words.map { reported.first??.hasPrefix($0) == true } ?? (reported == [nil])
            #expect(isAsExpected && reported.count == 1, "\(error): \(reported)")
        }
    }
}
