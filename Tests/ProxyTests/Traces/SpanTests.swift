import TestTraits
import Testing
import Tracing

@testable import ApusConfiguration
@testable import ConfigurationReader
@testable import Proxy

/// Tracing of exchanges, without sockets.
@Suite("Spans of exchanges", .sockets) struct SpanTests {
    private static let trace = "4bf92f3577b34da6a3ce929d0e0e4736"
    private static let parent = "traceparent: 00-\(trace)-00f067aa0ba902b7-01\r\n"
    private static let state = "tracestate: a=b\r\n"
    private static let ok = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"

    private static func get(_ fields: String = "") -> String {
        "GET /a?b=c HTTP/1.1\r\nHost: a.example\r\n\(fields)\r\n"
    }

    /// Creates a node with these listener keys and `traces` settings.
    private func harness(_ listener: String = "pool: main", sample: String = "100%", pool: String = "") throws
        -> ProxyHarness
    {
        let yaml = """
            listeners: {web: {address: "127.0.0.1:0", \(listener)}}
            pools: {main: {backends: ["192.0.2.9:1", "192.0.2.9:2"]\(pool)}}
            traces: {to: "http://192.0.2.1", sample: \(sample)}
            """
        return try ProxyHarness(try Configuration.load(yaml: yaml, file: "test.yaml") { _ in nil })
    }

    /// Runs an exchange and returns the head that the backend received.
    private func forwarded(_ request: String, by harness: ProxyHarness, response: String = Self.ok) throws -> String {
        let client = try harness.client()
        client.send(request)
        harness.settle()
        let backend = try #require(try harness.accept())
        backend.send(response)
        harness.settle()
        return backend.takeText()
    }

    /// Returns the components of the request's only `traceparent`.
    private func context(in head: String) throws -> [String] {
        let lines = head.split(separator: "\r\n").filter { $0.lowercased().hasPrefix("traceparent:") }
        try #require(lines.count == 1, "\(head)")
        return lines[0].dropFirst("traceparent: ".count).split(separator: "-").map(String.init)
    }

    private func spans(of harness: ProxyHarness) -> (count: Int, text: String) {
        let batch = harness.worker.spanBuffer.takeAll()
        return (batch.spanCount, String(decoding: batch.encodedSpans, as: UTF8.self))
    }

    @Test func secrets_in_the_path_reach_only_the_backend() throws {
        let harness = try self.harness()
        let head = try self.forwarded("GET /a;jsessionid=secret HTTP/1.1\r\nHost: a\r\n\r\n", by: harness)
        let text = self.spans(of: harness).text
        #expect(head.contains("=secret ") && text.contains("/a;jsessionid=REDACTED") && !text.contains("secret"))
    }

    @Test func incoming_trace_is_continued() throws {
        let harness = try self.harness()
        let head = try self.forwarded(Self.get(Self.parent + Self.state), by: harness)
        let context = try self.context(in: head)
        #expect(context[1] == Self.trace && context[2] != "00f067aa0ba902b7" && context[3] == "01")
        #expect(head.contains(Self.state))
        let (count, text) = self.spans(of: harness)
        #expect(count == 1)
        for word in ["a=b", "url.path", "/a", "b=c", "a.example", "apus.route", "192.0.2.9:"] {
            #expect(text.contains(word), "\(word)")
        }
        #expect(!text.contains("error.type"))
        harness.end()
    }

    @Test func a_span_has_the_query_without_secrets() throws {
        let harness = try self.harness()
        let head = try self.forwarded("GET /a?sig=x&b=c HTTP/1.1\r\nHost: a\r\n\r\n", by: harness)
        #expect(head.hasPrefix("GET /a?sig=x&b=c "))
        #expect(self.spans(of: harness).text.contains("sig=REDACTED&b=c"))
        harness.end()
    }

    @Test(
        "a new trace starts if traceparent is missing, invalid or ignored",
        arguments: [
            ("", "100%"), (state, "100%"), (parent + parent + state, "100%"), (parent + state, "{parent: ignore}"),
            (parent.replacing("00-", with: "ff-") + state, "100%"),
        ]
    )
    func beginnings(fields: String, sample: String) throws {
        let harness = try self.harness(sample: sample)
        let head = try self.forwarded(Self.get(fields), by: harness)
        #expect(try self.context(in: head)[1] != Self.trace)
        #expect(!head.contains("tracestate"))
        #expect(self.spans(of: harness).count == 1)
        harness.end()
    }

    @Test(
        "the sampling header overrides the parent, which overrides the sampling rate",
        arguments: [
            (parent, "0%", true), ("", "0%", false), ("X-T: 1\r\n", "{share: 0%, header: x-t}", true),
            (parent + "x-t: 0\r\n", "{header: x-t}", false),
            (parent.replacing("-01", with: "-00"), "100%", false),
        ]
    )
    func sampling(fields: String, sample: String, isSampled: Bool) throws {
        let harness = try self.harness(sample: sample)
        let head = try self.forwarded(Self.get(fields), by: harness)
        #expect(try self.context(in: head)[3] == (isSampled ? "01" : "00"))
        #expect(self.spans(of: harness).count == (isSampled ? 1 : 0))
        harness.end()
    }

    @Test(
        "trace headers pass through unchanged when tracing is off",
        arguments: ["pool: main, traces: off", "routes: [{pool: main, traces: off}]"]
    )
    func switchedOff(listener: String) throws {
        let harness = try self.harness(listener)
        #expect(try self.forwarded(Self.get(Self.parent + Self.state), by: harness).contains(Self.parent + Self.state))
        #expect(self.spans(of: harness).count == 0)
        harness.end()
    }

    @Test func retry_is_an_event_and_final_failure_is_an_error() throws {
        let harness = try self.harness(pool: ", retries: {wait: 0s}")
        let client = try harness.client()
        client.send(Self.get())
        harness.settle()
        harness.refuse()
        harness.refuse()
        #expect(client.takeText().hasPrefix("HTTP/1.1 502 "))
        let (count, text) = self.spans(of: harness)
        #expect(count == 1)
        for word in ["retry", "connection refused", "error.type", "connection_refused"] {
            #expect(text.contains(word), "\(word)")
        }
        harness.end()
    }

    @Test func a_hedge_is_another_event() throws {
        let harness = try self.harness(pool: ", retries: {per_try_timeout: 100ms, hedge: true}")
        let client = try harness.client()
        client.send(Self.get())
        harness.settle()
        _ = try #require(try harness.accept())
        harness.advanceTime(.milliseconds(150))
        let second = try #require(try harness.accept())
        second.send(Self.ok)
        harness.settle()
        let (count, text) = self.spans(of: harness)
        #expect(count == 1 && text.contains("hedge") && !text.contains("retry") && text.contains("response timeout"))
        harness.end()
    }

    @Test func local_responses_have_spans_and_4xx_is_not_an_error() throws {
        let harness = try self.harness("routes: [{match: {path: /x}, pool: main}]")
        let client = try harness.client()
        client.send(Self.get())
        harness.settle()
        #expect(client.takeText().hasPrefix("HTTP/1.1 404 "))
        let (count, text) = self.spans(of: harness)
        #expect(count == 1 && text.contains("no_route") && !text.contains("error.type"))
        harness.end()
    }

    @Test func a_WebSocket_has_its_span_when_it_opens() throws {
        let harness = try self.harness()
        let upgrade = "Connection: Upgrade\r\nUpgrade: websocket\r\n"
        let response = "HTTP/1.1 101 Switching Protocols\r\n\(upgrade)\r\n"
        #expect(try self.context(in: self.forwarded(Self.get(upgrade), by: harness, response: response))[3] == "01")
        #expect(self.spans(of: harness).count == 1)
        harness.end()
        #expect(self.spans(of: harness).count == 0)
    }
}
