import EventLoops
import TestGenerators
import TestSupport

/// A simulated HTTP/1.1 or HTTP/2 client that checks its responses.
final class FuzzClient {
    let wire: FakeConnection
    /// The name of the listener that it has connected to.
    let listener: String
    private var text = MessageReader()
    private let framed: SimulatedHTTP2Peer?
    /// The unsent parts of the current request.
    private var rest: [[UInt8]] = []
    private(set) var hasLeft = false
    private var requestCount = 0
    /// Each stream's request, for failure messages.
    private var sentRequests: [Int: String] = [:]

    init(_ wire: FakeConnection, to listener: String, isFramed: Bool) {
        self.wire = wire
        self.listener = listener
        self.framed = isFramed ? SimulatedHTTP2Peer(wire, isServer: false) : nil
        self.text.methods = []
    }

    /// Sends a request, or a part of it.
    func send(_ request: RandomRequest, number: Int, _ generator: inout FuzzInputGenerator) {
        var request = request
        request.headers.append(("x-number", "\(number)"))
        self.requestCount += 1
        if let framed {
            let stream = framed.request(request.section, body: request.body.map { Array($0.utf8) })
            self.sentRequests[stream] =
                "\(request.method) \(request.target) with \(request.body?.utf8.count ?? 0) bytes"
            if generator.chance(4) { framed.reset(1 + 2 * generator.below(self.requestCount)) }
            return
        }
        self.text.methods?.append(request.method)
        let bytes = Array(request.text(isChunked: generator.chance(30)).utf8)
        let end = generator.chance(20) ? generator.below(bytes.count) : bytes.count
        self.rest = [Array(bytes[..<end]), Array(bytes[end...])].filter { !$0.isEmpty }
        self.sendNextPart()
    }

    /// Sends the next part of the current request.
    ///
    /// Returns false if nothing is left.
    @discardableResult
    func sendNextPart() -> Bool {
        guard !self.rest.isEmpty else { return false }
        self.wire.send(self.rest.removeFirst())
        return true
    }

    /// Whether another request may be sent.
    ///
    /// Some clients pipeline.
    func canSend(_ generator: inout FuzzInputGenerator) -> Bool {
        guard !self.hasLeft, !self.wire.isClosed, self.rest.isEmpty, !self.text.isTunnel else { return false }
        guard let framed else { return self.text.completeCount == self.requestCount || generator.chance(20) }
        return !framed.isGoingAway
    }

    /// Half-closes or aborts the connection.
    func disconnect(isOrderly: Bool) {
        self.hasLeft = true
        if isOrderly { self.wire.finish() } else { self.wire.close() }
    }

    func read() {
        if let framed { framed.read() } else { self.text.read(self.wire.takeBytes()) }
    }

    /// Returns the violations so far.
    ///
    /// `isOver` means that no more data will arrive.
    func violations(isOver: Bool) -> [String] {
        let violations = self.text.violations + (self.framed?.violations ?? [])
        guard isOver, violations.isEmpty, !self.wire.isClosed, !self.hasLeft else { return violations }
        if let framed {
            let open = framed.streams.filter { !$0.value.isRemoteClosed && !$0.value.wasAborted }
            return open.map { id, stream in
                let state = stream.isLocalClosed ? "wholly sent" : "partly sent"
                return
                    "no end of stream \(id), \(state), \(stream.sections.count) sections: \(self.sentRequests[id] ?? "")"
            }
        }
        // A lingering close looks like any other close to the client.
        guard !self.wire.isOutputEnded else { return [] }
        guard !self.text.isTunnel, !self.text.isCloseDelimited, self.text.completeCount < self.requestCount else {
            return []
        }
        return ["\(self.text.completeCount) responses to \(self.requestCount) requests on an open connection"]
    }
}
