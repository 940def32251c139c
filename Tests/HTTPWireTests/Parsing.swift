import Base
import HTTPWire

/// Limits far above anything in these tests.
let generousLimits = HeadLimits(headerSize: 65536, headerCount: 200)

/// Parses a request alone in guarded memory.
func requestOutcome(_ content: [UInt8], limits: HeadLimits = generousLimits) -> HeadParseResult {
    let guarded = GuardedBytes(content)
    return withExtendedLifetime(guarded) { HeadParser().parseRequest(guarded.bytes, limits: limits) }
}

/// Parses a request alone in guarded memory.
func requestOutcome(_ content: String, limits: HeadLimits = generousLimits) -> HeadParseResult {
    requestOutcome(latin1(content), limits: limits)
}

/// Parses a response alone in guarded memory.
func responseOutcome(_ content: [UInt8], to method: Method = .get, limits: HeadLimits = generousLimits)
    -> HeadParseResult
{
    let guarded = GuardedBytes(content)
    return withExtendedLifetime(guarded) {
        HeadParser().parseResponse(guarded.bytes, limits: limits, requestMethod: method)
    }
}

/// Parses a response alone in guarded memory.
func responseOutcome(_ content: String, to method: Method = .get, limits: HeadLimits = generousLimits)
    -> HeadParseResult
{
    responseOutcome(latin1(content), to: method, limits: limits)
}

/// A head that was parsed, with the bytes it came from.
final class ParsedHead {
    let parser = HeadParser()
    let guarded: GuardedBytes

    /// Parses a request; nil unless it is whole and accepted.
    init?(request content: [UInt8]) {
        guarded = GuardedBytes(content)
        guard case .complete = parser.parseRequest(guarded.bytes, limits: generousLimits) else { return nil }
    }

    /// Parses a response; nil unless it is whole and accepted.
    init?(response content: [UInt8], to method: Method = .get) {
        guarded = GuardedBytes(content)
        guard case .complete = parser.parseResponse(guarded.bytes, limits: generousLimits, requestMethod: method) else {
            return nil
        }
    }

    convenience init?(request content: String) { self.init(request: latin1(content)) }

    convenience init?(response content: String, to method: Method = .get) {
        self.init(response: latin1(content), to: method)
    }

    /// Calls a closure with the parser and the head's bytes.
    func withParser<Result>(_ body: (HeadParser, UnsafeRawBufferPointer) -> Result) -> Result {
        withExtendedLifetime(guarded) { body(parser, guarded.bytes) }
    }

    var request: RequestHead { parser.request }
    var response: ResponseHead { parser.response }

    /// The text of a range of the head.
    func text(_ range: ByteRange) -> String { HTTPWireTests.text(range.slice(of: guarded.bytes)) }

    /// All headers, as pairs of name and value.
    var headers: [[String]] {
        (0..<parser.headerCount).map { [text(parser.header($0).name), text(parser.header($0).value)] }
    }

    /// The request as a backend gets it, written into memory that has exactly the computed size.
    func rewrittenRequest(
        client: String = "203.0.113.7",
        scheme: String = "http",
        fallbackHost: String = "fallback.example",
        closeUpstream: Bool = false,
        isPeerTrusted: Bool = false,
        requestsCertificates: Bool = false,
        trust: TrustedForwardingHeaders = [],
        peer: String? = nil,
        cookie: CookieEdit = .none,
        ownCookie: String = "",
        changes: UpstreamRequestChanges? = nil,
        dropsExpect: Bool = false,
        certificate: String = "",
        via: String = "1.1 apus",
        isMarked: Bool = false,
        maxForwards: UInt64? = nil
    ) -> [UInt8] {
        let texts = [
            client, peer ?? client, via, fallbackHost, certificate, "apus-1;listener=web;pool=", "api", ownCookie,
        ]
        let parts = texts.map { GuardedBytes(latin1($0)) }
        var sender = EffectiveClientInfo(address: IPAddress(client), isSecure: scheme == "https")
        sender.trustedHeaders = trust
        if isPeerTrusted {
            sender.trustedHeaders.formUnion([.standard, .xForwardedHost, .forwarded, .others])
            if !requestsCertificates { sender.trustedHeaders.insert(.clientCertificate) }
        }
        var rewrite = RequestHeadRewriteOptions(
            client: sender,
            clientAddress: parts[0].bytes,
            via: parts[2].bytes,
            fallbackHost: parts[3].bytes,
            closesBackendConnection: closeUpstream,
            clientCertificate: parts[4].bytes
        )
        rewrite.peerAddress = parts[1].bytes
        if !sender.trustedHeaders.isEmpty {
            let nobody = TrustedProxies()
            let resolved = ForwardedClientResolver.resolveClient(
                parser,
                in: guarded.bytes,
                peer: sender,
                trustedProxies: nobody
            )
            rewrite.client.forwardedHostPort = resolved.forwardedHostPort
            rewrite.client.isFromForwardedHeader = resolved.isFromForwardedHeader
            if let host = ForwardedClientResolver.forwardedHost(
                parser,
                in: guarded.bytes,
                client: resolved,
                trustedProxies: nobody
            ) {
                rewrite.forwardedHost = host
            }
        }
        rewrite.cookieEdit = cookie
        if !ownCookie.isEmpty { rewrite.proxyCookieNameToRemove = parts[7].bytes }
        rewrite.changes = changes
        rewrite.dropsExpectHeader = dropsExpect
        rewrite.loopToken = isMarked ? CDNLoopToken(prefix: parts[5].bytes, pool: parts[6].bytes) : nil
        rewrite.maxForwards = maxForwards
        return withExtendedLifetime(parts) {
            written(atMost: parser.maxRewrittenRequestSize(rewrite)) {
                parser.writeRewrittenRequestHead(guarded.bytes, rewrite, into: $0)
            }
        }
    }

    /// The response as a client gets it, written into memory that has exactly the computed size.
    func rewrittenResponse(
        framing: DownstreamFraming = .asIs,
        connection: DownstreamConnectionHeader = .none,
        changes: HeaderEdits? = nil
    ) -> [UInt8] {
        written(atMost: parser.maxRewrittenResponseSize(changes: changes)) {
            parser.writeResponse(
                guarded.bytes,
                framing: framing,
                connection: connection,
                changes: changes,
                into: $0
            )
        }
    }

    /// The rewritten response with the proxy's Strict-Transport-Security.
    func rewrittenResponse(strictTransport: String, changes: HeaderEdits? = nil) -> [UInt8] {
        let value = GuardedBytes(latin1(strictTransport))
        return withExtendedLifetime(value) {
            written(atMost: parser.maxRewrittenResponseSize(changes: changes, hstsHeader: value.bytes)) {
                parser.writeResponse(
                    guarded.bytes,
                    framing: .asIs,
                    connection: .close,
                    changes: changes,
                    hstsHeader: value.bytes,
                    into: $0
                )
            }
        }
    }

    private func written(atMost bound: Int, by write: (UnsafeMutableRawBufferPointer) -> Int) -> [UInt8] {
        let canary: UInt8 = 0xA5
        let memory = UnsafeMutableRawBufferPointer.allocate(byteCount: bound + 64, alignment: 1)
        defer { memory.deallocate() }
        memory.initializeMemory(as: UInt8.self, repeating: canary)
        let count = write(UnsafeMutableRawBufferPointer(rebasing: memory[..<bound]))
        precondition(count <= bound && memory[bound...].allSatisfy { $0 == canary }, "written beyond the bound")
        return Array(memory[..<count])
    }
}
