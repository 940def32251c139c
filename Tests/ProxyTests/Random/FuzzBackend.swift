import EventLoops
import FastCGI
import NIOCore
import TestGenerators
import TestSupport

/// A simulated backend connection that responds in whichever protocol the node uses.
final class FuzzBackend {
    /// The pool's port that the node connected to.
    let port: Int
    let wire: FakeConnection
    private var text = MessageReader()
    private var framed: SimulatedHTTP2Peer?
    /// The FastCGI records received, which belong to a single request.
    private var records: [UInt8] = []
    /// The numbers of the requests received.
    private(set) var seen: Set<String> = []
    private var responseCount = 0
    private var respondedStreams: Set<Int> = []
    /// The unsent part of the current response.
    private var rest = RandomResponse(chunks: [])
    private var isWithin = false

    init(_ wire: FakeConnection, port: Int) {
        self.wire = wire
        self.port = port
    }

    /// The protocol violations in the node's output.
    ///
    /// Truncated requests are allowed.
    var violations: [String] { self.text.violations + (self.framed?.violations ?? []) }

    var hasPendingRequest: Bool {
        guard !self.wire.isClosed else { return false }
        if let framed { return !self.streamsAwaitingResponse(framed).isEmpty }
        return self.isWithin || self.responseCount < self.methods.count
    }

    /// The methods of the HTTP/1.1 or FastCGI requests received.
    private var methods: [String] {
        self.variable("REQUEST_METHOD").map { [$0] } ?? self.text.heads.map(\.method)
    }

    private func variable(_ name: String) -> String? {
        Record.variables(in: self.records).first { $0.name == name }?.value
    }

    private func streamsAwaitingResponse(_ framed: SimulatedHTTP2Peer) -> [Int] {
        framed.streams.filter {
            !$0.value.isLocalClosed && !$0.value.wasReset && !self.respondedStreams.contains($0.key)
        }
        .keys.sorted()
    }

    /// Processes the node's output.
    func read() {
        if let framed {
            framed.read()
            for stream in framed.streams.values { self.note(stream.sections.first?.first(name: "x-number")) }
            return
        }
        let bytes = self.wire.takeBytes()
        if self.text.heads.isEmpty, bytes.starts(with: Array("PRI * ".utf8)) {
            self.framed = SimulatedHTTP2Peer(self.wire, isServer: true, first: bytes)
            self.read()
            return
        }
        // FastCGI begins with version 1 and the type BEGIN_REQUEST.
        if !self.records.isEmpty || (self.text.heads.isEmpty && bytes.starts(with: [1, 1])) {
            self.records += bytes
            if !bytes.isEmpty { self.note(self.variable("HTTP_X_NUMBER")) }
            return
        }
        self.text.read(bytes)
        for head in self.text.heads { self.note(head["x-number"]) }
    }

    private func note(_ number: String?) { if let number { self.seen.insert(number) } }

    /// Takes a random action, usually responding.
    func act(_ generator: inout FuzzInputGenerator) {
        switch generator.below(40) {
        case 0: self.wire.close()
        case 1: self.wire.finish()
        case 2: self.wire.pause()
        case 3, 4: self.wire.resume()
        case 5: self.wire.fail(IOError(errnoCode: 104, reason: "read"))
        default: self.respond { RandomResponse.random(to: $0, &generator) }
        }
    }

    /// Continues the current response or starts the next.
    func respond(_ make: (String) -> RandomResponse) {
        guard self.hasPendingRequest else { return }
        if let framed {
            self.respond(on: framed, make)
            return
        }
        if !self.isWithin {
            self.rest = make(self.methods[self.responseCount])
            self.responseCount += 1
        }
        if !self.rest.chunks.isEmpty { self.send(self.rest.chunks.removeFirst()) }
        self.isWithin = !self.rest.chunks.isEmpty
        guard !self.isWithin else { return }
        switch self.rest.end {
        case .keptAlive where !self.records.isEmpty: self.sendRecord(type: 3, Array(repeating: 0, count: 8))
        case .keptAlive, .stalled: break
        case .closed: self.wire.finish()
        case .reset: self.wire.fail(IOError(errnoCode: 104, reason: "read"))
        }
    }

    /// Sends a part of an HTTP/1.1 response, which becomes a script's output on a FastCGI connection.
    private func send(_ part: String) {
        guard !self.records.isEmpty else { return self.wire.send(part) }
        let output = Array(part.replacing("HTTP/1.1 ", with: "Status: ").utf8)
        for start in stride(from: 0, to: output.count, by: 8_192) {
            self.sendRecord(type: 6, Array(output[start...].prefix(8_192)))
        }
    }

    /// Sends a FastCGI record; type 3 is END_REQUEST, and 6 is STDOUT.
    private func sendRecord(type: UInt8, _ content: [UInt8]) {
        self.wire.send([1, type, 0, 1, UInt8(content.count >> 8), UInt8(content.count & 255), 0, 0] + content)
    }

    /// Sends a response as HTTP/2 frames, sometimes with a reset.
    private func respond(on framed: SimulatedHTTP2Peer, _ make: (String) -> RandomResponse) {
        guard let id = self.streamsAwaitingResponse(framed).first else { return }
        self.respondedStreams.insert(id)
        let method = framed.streams[id]?.sections.first?.first(name: ":method") ?? "GET"
        let response = make(method)
        guard response.end != .reset, !response.chunks.isEmpty else {
            framed.reset(id)
            return
        }
        let text = response.chunks.joined()
        let head = text.firstRange(of: "\r\n\r\n").map { text[..<$0.lowerBound] } ?? text[...]
        let body = Array(text.dropFirst(head.count + 4).utf8)
        var fields = TestHeaderList([(":status", String(head.dropFirst(9).prefix(3)))])
        for line in head.split(separator: "\r\n").dropFirst() {
            guard let colon = line.firstIndex(of: ":") else { continue }
            let (name, value) = (
                line[..<colon].lowercased(), line[line.index(colon, offsetBy: 1)...].drop { $0 == " " }
            )
            if !["connection", "transfer-encoding", "upgrade"].contains(name) {
                fields.add(name: name, value: String(value))
            }
        }
        framed.begin(fields, on: id, isLast: body.isEmpty)
        if !body.isEmpty { framed.sendLast(body, on: id) }
    }
}
