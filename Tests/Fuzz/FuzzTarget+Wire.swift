import Base
import TestSupport

@testable import Gossip
@testable import HTTPWire

/// The parsers of network protocols.
extension FuzzTarget {
    private static let limits = HeadLimits(headerSize: 65_536, headerCount: 1_000)

    static let http = Self(name: "http") {
        utf8([
            "GET /a/../%62?c=d HTTP/1.1\r\nHost: a.test:80\r\nConnection: upgrade, x\r\nUpgrade: websocket\r\n\r\n",
            "GET http://[::1]/ HTTP/1.0\r\nForwarded: for=\"[::2]:1\";proto=https\r\nX-Forwarded-For: 10.0.0.1\r\n\r\n",
            "POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n1;a=\"b\"\r\nx\r\n0\r\nA: b\r\n\r\n",
            "PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\nExpect: 100-continue\r\nCookie: a=b\r\nVia: 1.0 a\r\n\r\n",
            "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\nConnection: close\r\n\r\n1\r\nx\r\n0\r\n\r\n",
            "HTTP/1.0 302\nLocation: /a\n b\nContent-Length: 0\n\n",
        ])
    } parse: { input in
        input.withUnsafeBytes { forwardRequest($0) || forwardResponse($0) }
    }

    /// Rewrites a request for a backend, which must find the same framing.
    private static func forwardRequest(_ input: UnsafeRawBufferPointer) -> Bool {
        let (parser, backend) = (HeadParser(), HeadParser())
        guard case .complete(let length) = parser.parseRequest(input, limits: limits) else { return false }
        var client = EffectiveClientInfo(address: IPAddress("192.0.2.1"), isSecure: false)
        if length.isMultiple(of: 2) { client.trustedHeaders = [.standard, .xForwardedHost] }
        _ = ForwardedClientResolver.resolveClient(parser, in: input, peer: client, trustedProxies: TrustedProxies())
        _ = RequestPath.normalized(parser.request.path.slice(of: input))
        withBytes("192.0.2.1") { name in
            var rewrite = RequestHeadRewriteOptions(client: client, clientAddress: name, via: name, fallbackHost: name)
            rewrite.peerAddress = name
            var output = [UInt8](repeating: 0, count: parser.maxRewrittenRequestSize(rewrite))
            let count = output.withUnsafeMutableBytes { parser.writeRewrittenRequestHead(input, rewrite, into: $0) }
            let outcome = output[..<count].withUnsafeBytes { backend.parseRequest($0, limits: limits) }
            guard case .complete(count) = outcome, backend.request.framing == parser.request.framing else {
                preconditionFailure("the forwarded request differs: \(outcome)")
            }
        }
        decodeChunks(input[length...], from: .client)
        return true
    }

    private static func forwardResponse(_ input: UnsafeRawBufferPointer) -> Bool {
        let parser = HeadParser()
        _ = parser.parseResponse(input, limits: limits, requestMethod: .get)
        let (outcome, head) = parser.parseLenientResponse(input, limits: limits, requestMethod: .get)
        guard case .complete(let length) = outcome else { return false }
        var output = [UInt8](repeating: 0, count: parser.maxRewrittenResponseSize())
        _ = head.withUnsafeBytes { head in
            output.withUnsafeMutableBytes { parser.writeResponse(head, framing: .asIs, connection: .close, into: $0) }
        }
        decodeChunks(input[length...], from: .backend)
        return true
    }

    private static func decodeChunks(_ body: Slice<UnsafeRawBufferPointer>, from sender: HTTPMessageSenderRole) {
        var (decoder, rest) = (ChunkedDecoder(from: sender), body)
        while !rest.isEmpty {
            switch decoder.decodeNext(UnsafeRawBufferPointer(rebasing: rest)) {
            case .framing(let count), .data(let count), .nonCanonicalSizeLine(let count, _), .repaired(let count, _),
                .drop(let count):
                rest = rest[(rest.startIndex + count)...]
            case .end, .needMore, .failed: return
            }
        }
    }

    static let proxyProtocol = Self(name: "proxy-protocol") {
        utf8(["PROXY TCP4 192.0.2.1 192.0.2.2 1000 80\r\n", "PROXY TCP6 ::1 2001:db8::2 1000 80\r\n"])
            + [hex("0d0a0d0a000d0a515549540a 2111 0010 c0000201 c0000202 03e8 0050 02000161")]
    } parse: { input in
        if case .complete = input.withUnsafeBytes(ProxyProtocolHeader.parse) { true } else { false }
    }

    static let clientHello = Self(name: "client-hello") {
        [
            hex(
                """
                160301013d0100013903037d379c390484abd97602b6a364545ff994828d629088cbcd0e99067a35d2d3ff2090b1d76c
                e9243210f128cdde675c6525b801e8802560b5f46e0463ac4eaf64bf001c130213031301c02cc030c02bc02fcca9cca8
                c024c028c023c02700ff010000d40000000b0009000006612e74657374000b000403000102000a000a00080018001900
                17001d002300000010000500030268320016000000170000000d001c001a04030503060308070809080a080b08040805
                0806040105010601002b00050403040303002d0002010100330067006500180061042282999c1c35e3987ac2c8536a6e
                78ab97fa93b63ec1078095242833db23e0575f1d61d727ecf8fe2c022124bbd2e712b026cf3dc9e2d02fd69acf40696e
                b56ccb994eb4856701e9958ee3fbf9aee79e551d37a9b5a2d2115a762f9c435954c8
                """
            )
        ]
    } parse: { input in
        var reader = ClientHelloReader()
        var outcome = input.prefix(input.count / 2).withUnsafeBytes { reader.read($0) }
        if outcome == .incomplete { outcome = input.withUnsafeBytes { reader.read($0) } }
        return if case .complete = outcome { true } else { false }
    }

    /// Opens a datagram of an insecure cluster, and gives its payload to a running member as a packet and as a request.
    static let gossip = Self(name: "gossip") {
        try Release.previous.lines(of: "packets/insecure.txt").map { hex($0.split(separator: " ")[2]) }
    } parse: { input in
        var network = GossipTestNetwork(seed: 1)
        for index in 0..<2 { _ = network.add("lb-\(index + 1)", seeds: [0]) }
        network.run(for: .milliseconds(200))
        let (sender, receiver) = (network.nodes[0], network.nodes[1])
        var opener = GossipPacketDecryptor(
            localIdentity: receiver.identity,
            cluster: "apus",
            security: .insecure,
            maxTransferBytes: 1 << 20
        )
        _ = opener.openPacket(input)
        // The header has 27 bytes and the sender's name, "lb-1" in the seeds.
        let payload = Array(input.dropFirst(31))
        if let message = DataPlanePeerMessage(payload: payload) { _ = message.payload }
        network.deliver(.packet(payload: payload, sender: sender.identity, source: sender.address), to: 1)
        let now = GossipTime(monotonic: network.now, wallMilliseconds: sender.identity.epoch)
        _ = network.nodes[1].machine.respond(now: now, request: payload, sender: sender.identity)
        network.run(for: .seconds(1))
        return PayloadReader(payload) != nil
    }
}
