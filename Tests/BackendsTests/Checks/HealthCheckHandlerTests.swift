import NIOCore
import NIOEmbedded
import NIOSSL
import Testing

@testable import Backends

@Suite struct HealthCheckHandlerTests {
    /// The results that a handler reported.
    private final class Outcome {
        var ends: [Int?] = []
    }

    private func outcome(of pieces: [String], expecting text: String? = nil, closing: Bool = true) throws -> [Int?] {
        let outcome = Outcome()
        let answer = text.map { HealthCheckProbe.ExpectedResponse.text(Array($0.utf8)) } ?? .response(HealthCheckResponseReader())
        let handler = HealthCheckHandler(expecting: answer) { status, _ in
            outcome.ends.append(status)
        }
        let channel = EmbeddedChannel(handler: handler)
        for piece in pieces { try channel.writeInbound(ByteBuffer(string: piece)) }
        if closing { _ = try channel.finish(acceptAlreadyClosed: true) }
        return outcome.ends
    }

    @Test func the_status_counts_as_soon_as_the_head_is_in() throws {
        for status in [200, 204, 301, 404, 500, 503, 599] {
            let head = "HTTP/1.1 \(status) X\r\nContent-Length: 5\r\n\r\n"
            #expect(try self.outcome(of: [head], closing: false) == [status])
        }
    }

    @Test func a_head_may_come_in_any_pieces() throws {
        let answer = "HTTP/1.1 200 OK\r\nServer: x\r\n\r\nhello"
        for split in 0...answer.count {
            let pieces = [String(answer.prefix(split)), String(answer.dropFirst(split))].filter { !$0.isEmpty }
            #expect(try self.outcome(of: pieces) == [200])
        }
        #expect(try self.outcome(of: answer.map(String.init)) == [200])
    }

    @Test(arguments: [
        "HTTP/1.1 200 OK\n\n", "HTTP/2.0 200 OK\r\n\r\n", "HTTP/1.1 200 OK\r\nbad header: x\r\n\r\n",
    ])
    func an_answer_need_not_be_strict(answer: String) throws {
        #expect(try self.outcome(of: [answer]) == [200])
        #expect(try self.outcome(of: answer.map(String.init)) == [200])
    }

    @Test func interim_answers_are_passed_over() throws {
        let interim = "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n"
        #expect(try self.outcome(of: [interim + "HTTP/1.1 503 No\r\n\r\n"]) == [503])
        #expect(try self.outcome(of: (interim + "HTTP/1.1 200 OK\r\n\r\n").map(String.init)) == [200])
        #expect(try self.outcome(of: [interim]) == [nil])
    }

    @Test(arguments: [
        "garbage\r\n\r\n", "SSH-2.0-OpenSSH\r\n", "HTTP/1.1 20 OK\r\n\r\n",
        "HTTP/1.1 200 OK\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\n",
    ])
    func an_invalid_answer_is_none(answer: String) throws {
        #expect(try self.outcome(of: [answer]) == [nil])
        #expect(try self.outcome(of: answer.map(String.init)) == [nil])
    }

    @Test func an_answer_that_ends_too_early_is_none() throws {
        #expect(try self.outcome(of: []) == [nil])
        #expect(try self.outcome(of: ["HTTP/1.1 200 OK\r\nServer: x\r\n"]) == [nil])
    }

    @Test func a_head_without_end_is_refused_before_it_ends() throws {
        let field = "X-Long: \(String(repeating: "x", count: 1_000))\r\n"
        let answer = ["HTTP/1.1 200 OK\r\n"] + Array(repeating: field, count: 20)
        #expect(try self.outcome(of: answer, closing: false) == [nil])
    }

    @Test func the_end_is_told_once() throws {
        #expect(try self.outcome(of: ["HTTP/1.1 200 OK\r\n\r\n", "HTTP/1.1 500 No\r\n\r\n", "x"]) == [200])
        #expect(try self.outcome(of: ["garbage\n", "HTTP/1.1 200 OK\r\n\r\n"]) == [nil])
    }

    @Test(arguments: ["+PONG\r\n", "# Replication\r\nrole:master\r\n+PONG", "++PO+PONG"])
    func an_expected_text_may_stand_anywhere_and_come_in_any_pieces(answer: String) throws {
        for pieces in [[answer], answer.unicodeScalars.map(String.init)] {
            #expect(
                try self.outcome(of: pieces, expecting: "+PONG", closing: false) == [HealthCheckHandler.statusOfText]
            )
        }
    }

    @Test func another_text_is_no_valid_answer() throws {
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

    @Test func what_is_wrong_with_tls_is_told() throws {
        for (error, words) in [
            (NIOSSLExtraError.failedToValidateHostname, "TLS: backend certificate does not match"),
            (NIOSSLError.uncleanShutdown, nil), (NIOSSLError.handshakeFailed(.sslError([])), "TLS: not supported by the backend"),
            (ChannelError.ioOnClosedChannel, nil),
        ] as [(any Error, String?)] {
            var told: [String?] = []
            let channel = EmbeddedChannel(handler: HealthCheckHandler { told.append($1) })
            try channel.connect(to: SocketAddress(ipAddress: "127.0.0.1", port: 80)).wait()
            channel.pipeline.fireErrorCaught(error)
            channel.pipeline.fireErrorCaught(ChannelError.ioOnClosedChannel)
            channel.embeddedEventLoop.run()
            let isAsExpected = words.map { told.first??.hasPrefix($0) == true } ?? (told == [nil])
            #expect(isAsExpected && told.count == 1, "\(error): \(told)")
        }
    }
}
