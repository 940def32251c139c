import Base
import CQUICClient
import Cryptography
import HTTPWire

@testable import Multiplexing

/// Builds and parses HTTP/3 frames (RFC 9114 section 7), without QPACK tables.
enum TestHTTP3Frame {
    static let (data, headers, settings, goAway) = (0, 1, 4, 7)

    /// A variable-length integer (RFC 9000 section 16).
    static func number(_ value: Int) -> [UInt8] {
        let size = value < 1 << 6 ? 0 : value < 1 << 14 ? 1 : value < 1 << 30 ? 2 : 3
        var bytes = (0..<1 << size).reversed().map { UInt8(truncatingIfNeeded: value >> (8 * $0)) }
        bytes[0] |= UInt8(size << 6)
        return bytes
    }

    static func bytes(_ type: Int, _ payload: [UInt8]) -> [UInt8] {
        self.number(type) + self.number(payload.count) + payload
    }

    static func section(_ headers: [(String, String)]) -> [UInt8] {
        let lines = headers.flatMap { self.text($0.0, first: 0x20, bits: 3) + self.text($0.1, first: 0, bits: 7) }
        return self.bytes(self.headers, [0, 0] + lines)
    }

    /// A QPACK string literal with a `bits`-bit length prefix (RFC 9204 section 4.1).
    static func text(_ text: String, first: UInt8, bits: Int) -> [UInt8] {
        let most = 1 << bits - 1
        var (bytes, rest) = ([first | UInt8(min(text.utf8.count, most))], text.utf8.count - most)
        while rest >= 0 {
            bytes.append(UInt8(rest & 127) | (rest > 127 ? 128 : 0))
            rest = rest > 127 ? rest >> 7 : -1
        }
        return bytes + text.utf8
    }

    /// The complete frames in a stream's bytes.
    static func all(in bytes: ArraySlice<UInt8>) -> [(type: Int, payload: [UInt8])] {
        var (rest, frames) = (bytes, [(type: Int, payload: [UInt8])]())
        func number() -> Int? {
            guard let first = rest.first, rest.count >= 1 << (first >> 6) else { return nil }
            defer { rest = rest.dropFirst(1 << (first >> 6)) }
            return rest.prefix(1 << (first >> 6)).dropFirst().reduce(Int(first & 63)) { $0 << 8 | Int($1) }
        }
        while let type = number(), let count = number(), count <= rest.count {
            frames.append((type, Array(rest.prefix(count))))
            rest = rest.dropFirst(count)
        }
        return frames
    }
}

/// An HTTP/3 session and a real, scripted QUIC client that share a virtual clock.
final class QUICPeer {
    /// The data received on one stream.
    struct ReceivedMessage {
        var bytes: [UInt8] = []
        var isComplete = false
        var reset: Int?

        var body: [UInt8] {
            TestHTTP3Frame.all(in: self.bytes[...]).filter { $0.type == TestHTTP3Frame.data }.flatMap(\.payload)
        }

        /// Each header section as `name: value` lines.
        var sections: [String] {
            TestHTTP3Frame.all(in: self.bytes[...]).filter { $0.type == TestHTTP3Frame.headers }.map { frame in
                var text = [CChar](repeating: 0, count: 4_096)
                let count = quic_client_decode(frame.payload, UInt(frame.payload.count), &text, UInt(text.count))
                return count < 0
                    ? "garbled" : String(decoding: text[..<count].map { UInt8(bitPattern: $0) }, as: UTF8.self)
            }
        }
    }

    static let keys = QUICKeys(SymmetricKey(data: [1]))
    static let home = QUICSocketGroupID(.host("a"), addressHash: "::", port: 443)
    /// The raw socket address of 127.0.0.1:1.
    static let address: [UInt8] =
        withUnsafeBytes(of: UInt16(2)) { Array($0) } + [0, 1, 127, 0, 0, 1] + repeatElement(0, count: 8)
    static let post = [(":method", "POST")] + FramePeer.request.dropFirst()
    private static let certificate: (chain: [[UInt8]], key: [UInt8])? = P256SigningKey.generate().flatMap { key in
        SelfSignedCertificate.makePEM(names: ["a.example"], key: key, validity: 0...1).map {
            ([der($0)], der(key.pem))
        }
    }

    private static func der(_ pem: [UInt8]) -> [UInt8] {
        Base64.decode(Array(pem.split(separator: 10).filter { $0.first != UInt8(ascii: "-") }.joined())) ?? []
    }

    private(set) var session: HTTP3Session!
    private var client: OpaquePointer?
    /// The streams in the order of their requests.
    private(set) var streams: [TestStream] = []
    private(set) var responses: [Int64: ReceivedMessage] = [:]
    /// The client's SNI name.
    private(set) var name: String?
    private(set) var control: Int64 = -1
    var now: UInt64 = 1_000_000_000
    /// Simulates the network by transforming each client packet.
    var network: ([UInt8]) -> [[UInt8]] = { [$0] }
    /// The size of the largest server packet that reaches the client.
    var pathMTU = Int.max
    /// The path drops every server packet whose number is a multiple of this.
    var lossInterval = Int.max
    /// The sizes of the packets that the server has sent.
    var serverPacketSizes: [Int] = []
    private var clientAddress = QUICPeer.address
    /// Whether the client is served when its handshake is done.
    var acceptsClient = true
    let packetBuffer = UnsafeMutableRawPointer.allocate(byteCount: 1_500, alignment: 1)
    private var isBusy = false

    /// Creates a peer.
    ///
    /// `window` is the client's per-stream receive window.
    init(streams: Int = 100, window: UInt = 1 << 26, connects: Bool = true) {
        let limits = HeadLimits(headerSize: 32_768, headerCount: 100)
        let timeouts: (UInt64, UInt64) = (10_000_000_000, 60_000_000_000)
        let configuration = HTTP3Configuration(
            requestLimits: limits,
            maxConcurrentStreams: streams,
            timeouts: timeouts,
            requestsClientCertificate: false
        )
        self.session = HTTP3Session(configuration, quicDelegate: self, bufferPool: HeaderBufferPool { 0 })
        self.session.delegate = self
        let event: quic_client_event = { owner, stream, bytes, count, isLast, reset in
            let peer = Unmanaged<QUICPeer>.fromOpaque(owner.unsafelyUnwrapped).takeUnretainedValue()
            peer.responses[stream, default: ReceivedMessage()].bytes += UnsafeRawBufferPointer(
                start: bytes,
                count: Int(count)
            )
            if isLast { peer.responses[stream]?.isComplete = true }
            if reset >= 0 { peer.responses[stream]?.reset = Int(reset) }
        }
        self.client = quic_client_make("a.example", window, Unmanaged.passUnretained(self).toOpaque(), event, self.now)
        if connects { self.connect() }
    }

    deinit {
        self.session.connectionEnded()
        quic_client_free(self.client)
        self.packetBuffer.deallocate()
    }

    /// The code that the server has closed the connection with.
    var closeCode: Int? { quic_client_close_code(self.client) < 0 ? nil : Int(quic_client_close_code(self.client)) }

    /// Connects and sends `beginning` on the control stream.
    func connect(beginning: [UInt8] = [0] + TestHTTP3Frame.bytes(TestHTTP3Frame.settings, [])) {
        self.exchange()
        self.control = self.open(isRequest: false)
        self.send(beginning, on: self.control)
        self.exchange()
    }

    /// Opens a stream.
    ///
    /// Returns a negative ID at the stream limit.
    func open(isRequest: Bool = true) -> Int64 { quic_client_open(self.client, isRequest) }

    func send(_ bytes: [UInt8], on stream: Int64, isLast: Bool = false) {
        quic_client_send(self.client, stream, bytes, UInt(bytes.count), isLast)
    }

    func cancel(_ stream: Int64, resets: Bool = true, stops: Bool = true) {
        quic_client_cancel(self.client, stream, resets, stops)
    }

    /// Sends the head of a request, and returns its stream.
    @discardableResult
    func sendRequest(_ headers: [(String, String)] = FramePeer.request, isLast: Bool = true) -> Int64 {
        let stream = self.open()
        self.send(TestHTTP3Frame.section(headers), on: stream, isLast: isLast)
        self.exchange()
        return stream
    }

    /// Takes the client's next packet without delivering it.
    func nextPacket() -> [UInt8]? {
        let count = quic_client_write(self.client, self.packetBuffer, self.now)
        return count > 0 ? Array(UnsafeRawBufferPointer(start: self.packetBuffer, count: count)) : nil
    }

    /// Exchanges packets until both sides have been idle for longer than the ACK delay.
    func exchange() {
        var quietRounds = 0
        while quietRounds < 3 {
            self.isBusy = false
            self.run(rounds: 1, roundTrip: 0)
            quietRounds = self.isBusy ? 0 : quietRounds + 1
            self.now += self.isBusy ? 10_000 : 1_000_000
        }
    }

    /// Lets the client and then the server send, once in each round trip.
    func run(rounds: Int, roundTrip: UInt64 = 20_000_000, until isDone: () -> Bool = { false }) {
        for _ in 0..<rounds {
            if isDone() { return }
            while let packet = self.nextPacket() { self.network(packet).forEach(self.receive) }
            self.flushServer()
            self.now += roundTrip
        }
    }

    /// Lets only the server send.
    func flushServer() {
        guard self.session.quicConnection != nil else { return }
        self.session.handleTimeout(now: self.now)
        self.session.readComplete()
        _ = self.session.writeOutput(into: self, now: self.now)
        self.session.dispatchEvents()
    }

    /// Moves the client to another port, either deliberately with a new connection ID, or unknowingly as a NAT does.
    func move(toPort port: UInt8, isDeliberate: Bool) {
        if !isDeliberate || quic_client_migrate(self.client, self.now) { self.clientAddress[3] = port }
    }

    /// Delivers a datagram, opening the session on the first valid Initial packet.
    func receive(_ bytes: [UInt8]) {
        self.isBusy = true
        bytes.withUnsafeBytes { datagram in
            self.clientAddress.withUnsafeBytes { address in
                guard let packet = QUICPacket(datagram) else { return }
                if self.session.quicConnection == nil {
                    guard let opening = QUICInitialPacket(packet, from: address, keys: Self.keys, date: 0),
                        self.session.open(opening, from: address, keys: Self.keys, now: self.now)
                    else { return }
                }
                self.session.receive(datagram, from: address, ecn: 0, now: self.now)
            }
        }
    }
}

extension QUICPeer: StreamDelegateFactory, QUICSessionDelegate, QUICPacketSink {
    func makeDelegate(for stream: MultiplexedHTTPStream) -> any MultiplexedHTTPStreamDelegate {
        let user = TestStream()
        user.stream = stream
        self.streams.append(user)
        return user
    }

    func issueConnectionID() -> (id: ConnectionID, key: QUICKeys.Key)? {
        (Self.keys.current.makeConnectionID(Self.home, socketIndex: 0), Self.keys.current)
    }

    func retireConnectionID(_ id: ConnectionID) {}

    func selectCertificateAndKey(for serverName: String?) -> QUICIdentity? {
        Self.certificate.flatMap { QUICIdentity(chain: $0.chain, key: $0.key) }
    }

    func acceptsClient(serverName: String?, certificates: [[UInt8]]) -> Bool {
        self.name = serverName
        return self.acceptsClient
    }

    func sendPacket(byteCount: Int, to address: UnsafeRawBufferPointer, ecn: UInt8) {
        self.isBusy = true
        self.serverPacketSizes.append(byteCount)
        guard !self.serverPacketSizes.count.isMultiple(of: self.lossInterval) else { return }
        guard byteCount <= self.pathMTU, address.isEmpty || address.elementsEqual(self.clientAddress) else { return }
        quic_client_read(self.client, self.packetBuffer, UInt(byteCount), self.now)
    }
}
