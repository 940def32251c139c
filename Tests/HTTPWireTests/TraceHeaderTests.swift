import HTTPWire
import Testing

@Suite("Trace context headers")
struct TraceHeaderTests {
    private let context = GuardedBytes(latin1("00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"))

    /// The rewritten request, in a buffer of exactly the computed bound.
    private func written(_ headers: String, dropsState: Bool = false, changes: UpstreamRequestChanges? = nil) throws
        -> String
    {
        let head = try #require(ParsedHead(request: "GET / HTTP/1.1\r\nHost: a\r\n\(headers)\r\n"))
        let address = GuardedBytes(latin1("203.0.113.7"))
        return withExtendedLifetime((self.context, address)) {
            let none = UnsafeRawBufferPointer(start: nil, count: 0)
            var rewrite = RequestHeadRewriteOptions(
                client: EffectiveClientInfo(),
                clientAddress: address.bytes,
                via: none,
                fallbackHost: none
            )
            rewrite.traceParent = self.context.bytes
            rewrite.dropsTraceState = dropsState
            rewrite.changes = changes
            let memory = UnsafeMutableRawBufferPointer.allocate(
                byteCount: head.parser.maxRewrittenRequestSize(rewrite),
                alignment: 1
            )
            defer { memory.deallocate() }
            return text(
                Array(memory[..<head.parser.writeRewrittenRequestHead(head.guarded.bytes, rewrite, into: memory)])
            )
        }
    }

    @Test("a new traceparent replaces all existing ones")
    func replaced() throws {
        let own = "traceparent: \(text(Array(context.bytes)))\r\n"
        let written = try written("TraceParent: x\r\nX: y\r\ntraceparent: z\r\nTraceState: a=b\r\n")
        #expect(written.contains("Host: a\r\nX: y\r\nTraceState: a=b\r\n") && written.contains(own))
        #expect(written.lowercased().split(separator: "traceparent").count == 2)
        #expect(try !self.written("TraceState: a=b\r\n", dropsState: true).contains("TraceState"))
    }

    @Test("a route that removes traceparent takes precedence")
    func removed() throws {
        let headers = HeaderEdits(droppedNames: ["traceparent"], lines: [])
        let changes = UpstreamRequestChanges(headers: headers, host: nil, path: nil, strippedPrefix: "")
        #expect(try !written("traceparent: x\r\n", changes: changes).contains("traceparent"))
    }
}
