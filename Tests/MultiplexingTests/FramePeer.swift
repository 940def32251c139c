import HTTPWire
import TestSupport

@testable import Multiplexing

/// A stream delegate that records inbound bytes and buffers the outbound body.
final class TestStream: MultiplexedHTTPStreamDelegate {
    /// The stream; nil until it is known.
    var stream: MultiplexedHTTPStream? { didSet { self.isServer = self.stream?.owningSession.isServer == true } }
    private var isServer = false
    private(set) var text: [UInt8] = []
    private(set) var events: StreamEvents = []
    private var waiting: [UInt8] = []
    /// Called with the stream's events.
    var changed: ((StreamEvents) -> Void)?

    var pendingOutboundBytes: Int { self.waiting.count }
    var string: String { String(decoding: self.text, as: UTF8.self) }

    func bufferInbound(_ bytes: UnsafeRawBufferPointer) { self.text += bytes }

    func drainOutbound(into target: UnsafeMutableRawBufferPointer) {
        target.copyBytes(from: self.waiting.prefix(target.count))
        self.waiting.removeFirst(target.count)
    }

    func streamChanged(_ events: StreamEvents) {
        self.events.formUnion(events)
        self.changed?(events)
    }

    /// Writes part of an HTTP/1.1 request, or response heads and payload; returns false when the session does not accept it.
    @discardableResult
    func write(_ text: String) -> Bool { self.write(Array(text.utf8)) }

    @discardableResult
    func write(_ bytes: [UInt8]) -> Bool {
        guard let stream = self.stream else { return false }
        if self.isServer { return self.respond(bytes, on: stream) }
        var rest = bytes[...]
        while true {
            switch rest.withUnsafeBytes({ stream.write($0) }) {
            case .consumed(let count): rest = rest.dropFirst(count)
            case .payload(let count):
                self.waiting += rest.prefix(count)
                rest = rest.dropFirst(count)
            case .nothing:
                stream.flush()
                return true
            case .malformed: return false
            }
        }
    }

    private func respond(_ bytes: [UInt8], on stream: MultiplexedHTTPStream) -> Bool {
        let none = UnsafeBufferPointer<HeaderField>(start: nil, count: 0)
        guard let length = bytes.withUnsafeBytes({ stream.sendResponseHeads($0, parsedHeaders: none) }) else {
            return false
        }
        let payload = bytes.dropFirst(length).prefix(stream.maxResponsePayload)
        self.waiting += payload
        stream.responsePayloadBuffered(payload.count)
        stream.flush()
        return true
    }

    /// Ends a response of unknown length.
    func end(trailers: String = "") {
        Array(trailers.utf8).withUnsafeBytes { self.stream?.addTrailers($0) }
        if self.stream?.endResponseBody() == true { self.stream?.flush() }
    }
}

/// A session together with a scripted peer that sends raw frames.
final class FramePeer: StreamDelegateFactory {
    /// The frames received on one stream.
    struct ReceivedMessage: Equatable {
        var sections: [TestHeaderList] = []
        var body: [UInt8] = []
        /// The code that the stream was reset with.
        var reset: Int?
        var isComplete = false

        var status: String? { self.sections.first?.first(name: ":status") }
        var text: String { String(decoding: self.body, as: UTF8.self) }
    }

    static let preface = Array("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".utf8)
    static let request: [(String, String)] = [
        (":method", "GET"), (":scheme", "https"), (":authority", "a.example"), (":path", "/"),
    ]

    private(set) var session: HTTP2Session!
    /// The streams in the order of their requests.
    private(set) var streams: [TestStream] = []
    /// The connection-level frames that the session sent.
    private(set) var frames: [Frame] = []
    private(set) var responses: [Int: ReceivedMessage] = [:]
    /// Called when a request is complete.
    var serve: ((TestStream) -> Void)?
    /// Nanoseconds of the test's clock.
    var now: UInt64 = 1_000_000_000
    let decoder = TestHPACKDecoder()
    private var unread: ArraySlice<UInt8> = []
    private var block: [UInt8] = []
    /// Whether the session has sent an invalid frame.
    var isGarbled: Bool { self.isUndecodable || !self.unread.isEmpty }
    private var isUndecodable = false
    /// The maximum number of bytes fed to the session per read.
    var readSize = Int.max

    /// Acts as the client of a server session.
    ///
    /// Both sides have sent their initial frames.
    init(
        limits: HeadLimits = HeadLimits(headerSize: 32_768, headerCount: 100),
        streams: Int = 100,
        takesTunnels: Bool = true,
        settings: [(Int, Int)] = [],
        sendsPreface: Bool = true
    ) {
        let configuration = HTTP2Configuration(
            requestLimits: limits,
            maxConcurrentStreams: streams,
            supportsExtendedConnect: takesTunnels
        )
        let workspace = HeaderBufferPool(nextRandomUInt64: { 0x0123_4567_89AB_CDEF })
        self.session = HTTP2Session(configuration, isSecure: true, bufferPool: workspace)
        self.session.delegate = self
        let payload = settings.flatMap { Frame.number($0.0, 2) + Frame.number($0.1, 4) }
        if sendsPreface { self.send(Self.preface + Frame(type: Frame.Kind.settings, payload: payload).bytes) }
    }

    /// Acts as the backend of a client session.
    ///
    /// With `forwardsOutput`, the output is kept for another session.
    init(
        responseLimits limits: HeadLimits,
        window: Int = StreamReceiveWindow.maxSizeWithoutReservation,
        forwardsOutput: Bool = false
    ) {
        let configuration = HTTP2Configuration(responseLimits: limits, window: window)
        self.session = HTTP2Session(
            configuration,
            isSecure: false,
            bufferPool: HeaderBufferPool(nextRandomUInt64: { 0 })
        )
        self.forwardsOutput = forwardsOutput
        self.read()
    }

    /// Creates the server side for a client session.
    init(joining client: FramePeer) {
        let limits = HeadLimits(headerSize: 32_768, headerCount: 100)
        let configuration = HTTP2Configuration(
            requestLimits: limits,
            maxConcurrentStreams: 100,
            supportsExtendedConnect: false
        )
        self.session = HTTP2Session(
            configuration,
            isSecure: false,
            bufferPool: HeaderBufferPool(nextRandomUInt64: { 0 })
        )
        self.session.delegate = self
        self.forwardsOutput = true
    }

    /// Whether the session's output is kept for another session.
    private var forwardsOutput = false

    /// Passes the output of each of two sessions to the other one.
    func exchange(with other: FramePeer) {
        for (from, to) in [(other, self), (self, other)] {
            from.read()
            let bytes = Array(from.unread)
            from.unread = []
            bytes.withUnsafeBytes { to.session.receive($0, now: to.now) }
            to.session.dispatchEvents()
            for stream in to.streams { stream.stream?.inboundBytesConsumed() }
            to.serveComplete()
        }
    }

    /// Starts a request in a client's session.
    func sendRequest(_ head: String) -> TestStream {
        let user = TestStream()
        let stream = self.session.makeStream()
        stream.delegate = user
        user.stream = stream
        self.streams.append(user)
        user.write(head)
        self.read()
        return user
    }

    func makeDelegate(for stream: MultiplexedHTTPStream) -> any MultiplexedHTTPStreamDelegate {
        let user = TestStream()
        user.stream = stream
        self.streams.append(user)
        return user
    }

    func send(_ frames: Frame...) { self.send(frames.flatMap(\.bytes)) }

    /// Sends bytes, and reads the session's output.
    func send(_ bytes: [UInt8]) {
        var rest = bytes[...]
        while !rest.isEmpty {
            let chunk = Array(rest.prefix(self.readSize))
            rest = rest.dropFirst(chunk.count)
            chunk.withUnsafeBytes { self.session.receive($0, now: self.now) }
            self.session.dispatchEvents()
            self.serveComplete()
            self.read()
        }
    }

    private func serveComplete() {
        guard let serve = self.serve else { return }
        for stream in self.streams where stream.events.contains(.inboundMessageComplete) {
            if self.served.insert(ObjectIdentifier(stream)).inserted { serve(stream) }
        }
    }

    private var served: Set<ObjectIdentifier> = []

    /// Reads the session's output.
    func read() {
        var target = [UInt8](repeating: 0, count: 40_000)
        while true {
            let count = target.withUnsafeMutableBytes { self.session.writeOutput(into: $0) }
            self.unread += target.prefix(count)
            self.session.dispatchEvents()
            if count == 0, !self.session.hasMoreOutput { break }
        }
        guard !self.forwardsOutput else { return }
        // A client's session begins with a preface.
        if self.unread.starts(with: Self.preface) { self.unread = self.unread.dropFirst(Self.preface.count) }
        while let frame = Frame(from: &self.unread) { self.take(frame) }
    }

    private func take(_ frame: Frame) {
        switch frame.type {
        case Frame.Kind.headers, Frame.Kind.continuation:
            self.block += frame.payload
            if frame.type == Frame.Kind.headers, frame.isLast {
                self.responses[frame.stream, default: ReceivedMessage()].isComplete = true
            }
            guard frame.flags & 4 != 0 else { return }
            if let headers = try? self.decoder.decode(self.block) {
                self.responses[frame.stream, default: ReceivedMessage()].sections.append(headers)
            } else {
                self.isUndecodable = true
            }
            self.block = []
        case Frame.Kind.data:
            self.responses[frame.stream, default: ReceivedMessage()].body += frame.payload
            if frame.isLast { self.responses[frame.stream]?.isComplete = true }
        case Frame.Kind.reset: self.responses[frame.stream, default: ReceivedMessage()].reset = frame.number()
        default: self.frames.append(frame)
        }
    }

    /// Sends a header section.
    func begin(_ stream: Int, _ headers: [(String, String)] = request, isLast: Bool = true) {
        self.send(Self.section(stream, TestHeaderList(headers).block, isLast: isLast))
    }

    /// A HEADERS frame with a whole block.
    static func section(_ stream: Int, _ block: [UInt8], isLast: Bool = true) -> Frame {
        Frame(type: Frame.Kind.headers, flags: isLast ? 5 : 4, stream: stream, payload: block)
    }

    func sendData(_ text: String, on stream: Int, isLast: Bool = false) {
        self.send(Frame(type: Frame.Kind.data, flags: isLast ? 1 : 0, stream: stream, payload: Array(text.utf8)))
    }

    func response(_ stream: Int) -> ReceivedMessage { self.responses[stream] ?? ReceivedMessage() }

    /// The error code of the last GOAWAY; nil while there was none.
    var goAwayCode: Int? { self.frames.last { $0.type == Frame.Kind.goAway }?.number(at: 4) }

    /// The total window granted on a stream; stream 0 is the connection.
    func granted(_ stream: Int) -> Int {
        self.frames.filter { $0.type == Frame.Kind.windowUpdate && $0.stream == stream }.reduce(0) { $0 + $1.number() }
    }
}
