import ApusConfiguration
import Base
import TestSupport

/// The parts of a message received on one stream.
struct ReceivedHTTP2Message {
    var interim: [TestHeaderList] = []
    var headers: TestHeaderList?
    var body: [UInt8] = []
    var trailers: TestHeaderList?
    /// The code that the stream was reset with.
    var reset: Int?
    /// Whether the stream has ended, and whether it ended with its first header section.
    var isComplete = false
    var isHeadersOnly = false

    var status: Int { self[":status"].flatMap { Int($0) } ?? 0 }
    var text: String { String(decoding: self.body, as: UTF8.self) }

    subscript(name: String) -> String? { self.headers?.first(name: name) }
}

/// An HTTP/2 client or backend that sends raw frames.
///
/// Not thread-safe.
final class RawHTTP2Peer {
    static let preface = Array("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".utf8)

    let stream: ByteStream
    private let decoder = TestHPACKDecoder()
    /// The names of all headers received as never-indexed.
    var neverIndexedNames: [String] { self.decoder.neverIndexedNames }
    /// The header block fragments received so far.
    private var block: [UInt8] = []
    private var isLastSection = false
    private var responses: [Int: ReceivedHTTP2Message] = [:]
    private var nextStream = 1
    /// The GOAWAY frames received.
    private(set) var goAways: [(last: Int, code: Int)] = []
    private(set) var settings: [Int: Int] = [:]
    /// The window granted by the peer, by stream; 0 is the connection.
    private(set) var granted: [Int: Int] = [:]
    /// The bytes sent, by stream; 0 is the connection.
    private var sent: [Int: Int] = [:]
    private(set) var pingAckCount = 0
    private(set) var dataFrames = 0
    /// Streams that ``nextRequest()`` has returned.
    private var returnedStreams: Set<Int> = []

    /// Connects and sends these settings; `introduction` is sent before anything else.
    init(
        _ endpoint: Endpoint,
        introduction: String = "",
        settings: KeyValuePairs<Int, Int> = [:],
        receiveBuffer: Int? = nil
    ) throws {
        self.stream = ByteStream(try TestSocket.connect(endpoint, receiveBuffer: receiveBuffer))
        let payload = settings.flatMap { Frame.number($0, 2) + Frame.number($1, 4) }
        let frame = Frame(type: Frame.Kind.settings, payload: payload)
        try self.stream.send(Array(introduction.utf8) + Self.preface + frame.bytes)
    }

    /// Acts as the server on an accepted connection.
    init(serving stream: ByteStream, settings: KeyValuePairs<Int, Int> = [:]) throws {
        self.stream = stream
        let payload = settings.flatMap { Frame.number($0, 2) + Frame.number($1, 4) }
        try stream.send(Frame(type: Frame.Kind.settings, payload: payload).bytes)
        guard try stream.read(24) == Self.preface else { throw WireError.malformed("no preface") }
    }

    /// Waits for the next request and returns its stream; nil if the connection closes.
    func nextRequest() throws -> Int? {
        while true {
            let begun = self.responses.filter { $0.value.headers != nil && !self.returnedStreams.contains($0.key) }
            if let stream = begun.keys.min() {
                self.returnedStreams.insert(stream)
                return stream
            }
            guard try self.readFrame() else { return nil }
        }
    }

    func reset(_ stream: Int, _ code: Int) throws {
        try self.send(Frame(type: Frame.Kind.reset, stream: stream, payload: Frame.number(code, 4)))
    }

    func sendGoAway(last stream: Int, code: Int = 0) throws {
        try self.send(Frame(type: Frame.Kind.goAway, payload: Frame.number(stream, 4) + Frame.number(code, 4)))
    }

    func send(_ frames: Frame...) throws { try self.stream.send(frames.flatMap(\.bytes)) }

    /// The request pseudo-headers, followed by `more`.
    static func request(_ method: String = "GET", _ path: String = "/", _ more: (String, String)...) -> TestHeaderList {
        var headers = TestHeaderList([
            (":method", method), (":scheme", "http"), (":authority", "a.example"), (":path", path),
        ])
        for (name, value) in more { headers.add(name: name, value: value) }
        return headers
    }

    /// Sends a header section, in as many frames as it takes, on a new stream unless one is given.
    @discardableResult
    func begin(_ headers: TestHeaderList, stream: Int? = nil, isLast: Bool = true) throws -> Int {
        let id = stream ?? self.nextStream
        if stream == nil { self.nextStream += 2 }
        var rest = headers.block[...]
        var type = Frame.Kind.headers
        repeat {
            let part = rest.prefix(16_384)
            rest = rest.dropFirst(part.count)
            let flags: UInt8 = (rest.isEmpty ? 4 : 0) | (isLast && type == Frame.Kind.headers ? 1 : 0)
            try self.send(Frame(type: type, flags: flags, stream: id, payload: Array(part)))
            type = Frame.Kind.continuation
        } while !rest.isEmpty
        return id
    }

    func sendData(_ text: String, on stream: Int, isLast: Bool = false) throws {
        try self.sendData(Array(text.utf8), on: stream, isLast: isLast)
    }

    func sendData(_ bytes: [UInt8], on stream: Int, isLast: Bool = false) throws {
        for key in [0, stream] { self.sent[key, default: 0] += bytes.count }
        try self.send(Frame(type: Frame.Kind.data, flags: isLast ? 1 : 0, stream: stream, payload: bytes))
    }

    /// Sends all bytes as DATA frames, respecting flow control.
    func sendAll(_ bytes: [UInt8], on stream: Int, isLast: Bool = false) throws {
        var rest = bytes[...]
        while !rest.isEmpty {
            try self.read { $0.sendWindow(on: stream) > 0 }
            let part = rest.prefix(min(16_384, self.sendWindow(on: stream)))
            rest = rest.dropFirst(part.count)
            try self.sendData(Array(part), on: stream, isLast: isLast && rest.isEmpty)
        }
    }

    private func sendWindow(on stream: Int) -> Int {
        let own = (self.settings[4] ?? 65_535) + self.granted[stream, default: 0] - self.sent[stream, default: 0]
        return min(own, 65_535 + self.granted[0, default: 0] - self.sent[0, default: 0])
    }

    /// Opens the connection window fully.
    ///
    /// Stream windows come from SETTINGS_INITIAL_WINDOW_SIZE.
    func grantAll() throws { try self.grant(Int(Int32.max) - 65_535, on: 0) }

    func grant(_ count: Int, on stream: Int) throws {
        try self.send(Frame(type: Frame.Kind.windowUpdate, stream: stream, payload: Frame.number(count, 4)))
    }

    /// Lowers the window of all streams, including open ones, and waits for the peer to process it.
    func lowerWindows(to size: Int) throws {
        try self.send(Frame(type: Frame.Kind.settings, payload: Frame.number(4, 2) + Frame.number(size, 4)))
        try self.awaitReading()
    }

    /// Waits until the peer has read everything sent so far.
    func awaitReading() throws {
        let pingAckCount = self.pingAckCount
        try self.send(Frame(type: Frame.Kind.ping, payload: Frame.number(0, 8)))
        try self.read { $0.pingAckCount > pingAckCount }
    }

    /// Sends a request and reads its response.
    func exchange(_ headers: TestHeaderList) throws -> ReceivedHTTP2Message {
        try self.response(on: self.begin(headers))
    }

    /// Reads until the stream ends or is reset, and returns its response.
    func response(on stream: Int) throws -> ReceivedHTTP2Message {
        try self.read { $0.responses[stream].map { $0.isComplete || $0.reset != nil } ?? false }
        return self.responses[stream] ?? ReceivedHTTP2Message()
    }

    /// The parts of a response that were received so far.
    func partial(on stream: Int) -> ReceivedHTTP2Message { self.responses[stream] ?? ReceivedHTTP2Message() }

    /// Reads frames until the condition holds.
    ///
    /// Throws if the connection closes first.
    func read(until isDone: (RawHTTP2Peer) -> Bool) throws {
        while !isDone(self) {
            guard try self.readFrame() else { throw WireError.truncated }
        }
    }

    /// Reads all frames up to the connection's end.
    func readToEnd() throws {
        do {
            while try self.readFrame() {}
        } catch WireError.reset {
            // The peer has closed without reading all bytes.
        }
    }

    private func readFrame() throws -> Bool {
        while !self.stream.hasBuffered { guard try self.stream.fill() else { return false } }
        let head = try self.stream.read(9)
        let length = Int(head[0]) << 16 | Int(head[1]) << 8 | Int(head[2])
        let id = head[5...].reduce(0) { $0 << 8 | Int($1) }
        let frame = Frame(type: head[3], flags: head[4], stream: id, payload: try self.stream.read(length))
        try self.take(frame)
        return true
    }

    private func take(_ frame: Frame) throws {
        switch frame.type {
        case Frame.Kind.headers, Frame.Kind.continuation: try self.takeSection(frame)
        case Frame.Kind.data:
            self.dataFrames += 1
            self.responses[frame.stream, default: ReceivedHTTP2Message()].body += frame.payload
            if frame.isLast { self.responses[frame.stream]?.isComplete = true }
        case Frame.Kind.reset: self.responses[frame.stream, default: ReceivedHTTP2Message()].reset = frame.number()
        case Frame.Kind.settings where !frame.isLast:
            for index in stride(from: 0, to: frame.payload.count, by: 6) {
                let key = Int(frame.payload[index]) << 8 | Int(frame.payload[index + 1])
                self.settings[key] = frame.number(at: index + 2)
            }
            // Errors are ignored: the peer may have closed, and there may be more to read.
            try? self.send(Frame(type: Frame.Kind.settings, flags: 1))
        case Frame.Kind.ping where frame.isLast: self.pingAckCount += 1
        case Frame.Kind.ping: try? self.send(Frame(type: Frame.Kind.ping, flags: 1, payload: frame.payload))
        case Frame.Kind.goAway: self.goAways.append((frame.number(), frame.number(at: 4)))
        case Frame.Kind.windowUpdate: self.granted[frame.stream, default: 0] += frame.number()
        default: break
        }
    }

    private func takeSection(_ frame: Frame) throws {
        if frame.type == Frame.Kind.headers { self.isLastSection = frame.isLast }
        self.block += frame.payload
        guard frame.flags & 4 != 0 else { return }
        let headers = try self.decoder.decode(self.block)
        self.block = []
        let isLast = self.isLastSection
        var response = self.responses[frame.stream] ?? ReceivedHTTP2Message()
        if response.headers != nil {
            response.trailers = headers
        } else if headers.first(name: ":status")?.hasPrefix("1") == true {
            response.interim.append(headers)
        } else {
            response.headers = headers
            response.isHeadersOnly = isLast
        }
        response.isComplete = isLast
        self.responses[frame.stream] = response
    }
}
