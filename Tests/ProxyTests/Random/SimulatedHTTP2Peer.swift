import TestSupport

/// An HTTP/2 client or backend that talks to the node.
///
/// It respects the node's flow control windows and grants the largest possible ones.
final class SimulatedHTTP2Peer {
    /// The state of one stream.
    struct Stream {
        /// The received header sections, except those of interim responses.
        var sections: [TestHeaderList] = []
        var body: [UInt8] = []
        /// Whether the node has ended it, or reset it.
        var isRemoteClosed = false
        var wasReset = false
        /// Whether this end has ended it, or reset it.
        var isLocalClosed = false
        var wasAborted = false
        fileprivate var window = 0
        /// Bytes blocked by flow control.
        fileprivate var waiting: [UInt8] = []
    }

    private static let preface = Array("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".utf8)
    private static let largestWindow = Int(Int32.max)

    let wire: FakeConnection
    private let isServer: Bool
    private let decoder = TestHPACKDecoder()
    private(set) var streams: [Int: Stream] = [:]
    private(set) var violations: [String] = []
    /// Whether the node has sent GOAWAY.
    private(set) var isGoingAway = false
    private var unread: [UInt8] = []
    private var block: [UInt8] = []
    private var endsWithBlock = false
    private var next = 1
    private var window = 65_535
    private var streamWindow = 65_535

    /// Starts by sending SETTINGS.
    ///
    /// `first` holds any bytes already read.
    init(_ wire: FakeConnection, isServer: Bool, first: [UInt8] = []) {
        self.wire = wire
        self.isServer = isServer
        self.unread = first
        let settings = Frame.number(4, 2) + Frame.number(Self.largestWindow, 4)
        self.send([Frame(type: Frame.Kind.settings, payload: settings)], after: isServer ? [] : Self.preface)
        let grant = Frame.number(Self.largestWindow - 65_535, 4)
        self.send([Frame(type: Frame.Kind.windowUpdate, payload: grant)])
    }

    // MARK: Sending

    private func send(_ frames: [Frame], after bytes: [UInt8] = []) { self.wire.send(bytes + frames.flatMap(\.bytes)) }

    /// Sends a request on a new stream, and returns the stream ID.
    func request(_ fields: TestHeaderList, body: [UInt8]?) -> Int {
        let id = self.next
        self.next += 2
        self.streams[id] = Stream(window: self.streamWindow)
        self.begin(fields, on: id, isLast: body == nil)
        if let body { self.sendLast(body, on: id) }
        return id
    }

    /// Sends a header section.
    func begin(_ fields: TestHeaderList, on id: Int, isLast: Bool) {
        var rest = fields.block[...]
        var frames: [Frame] = []
        repeat {
            let part = Array(rest.prefix(16_384))
            rest = rest.dropFirst(part.count)
            let isFirst = frames.isEmpty
            let flags: UInt8 = (rest.isEmpty ? 4 : 0) | (isLast && isFirst ? 1 : 0)
            frames.append(
                Frame(
                    type: isFirst ? Frame.Kind.headers : Frame.Kind.continuation,
                    flags: flags,
                    stream: id,
                    payload: part
                )
            )
        } while !rest.isEmpty
        if isLast { self.streams[id]?.isLocalClosed = true }
        self.send(frames)
    }

    /// Sends the rest of a body as flow control allows.
    func sendLast(_ body: [UInt8], on id: Int) {
        self.streams[id]?.waiting = body
        if body.isEmpty {
            self.streams[id]?.isLocalClosed = true
            self.send([Frame(type: Frame.Kind.data, flags: 1, stream: id)])
        } else {
            self.proceed(id)
        }
    }

    /// Sends part of a body that is never finished, if the window allows.
    func sendPart(_ part: [UInt8], on id: Int) {
        guard let stream = self.streams[id], !stream.isLocalClosed, stream.window >= part.count,
            self.window >= part.count
        else { return }
        self.streams[id]?.window -= part.count
        self.window -= part.count
        self.send([Frame(type: Frame.Kind.data, stream: id, payload: part)])
    }

    func reset(_ id: Int, code: Int = 8) {
        self.streams[id]?.isLocalClosed = true
        self.streams[id]?.wasAborted = true
        self.streams[id]?.waiting = []
        self.send([Frame(type: Frame.Kind.reset, stream: id, payload: Frame.number(code, 4))])
    }

    /// Sends GOAWAY, which refuses the streams above `lastStream`.
    func goAway(lastStream: Int? = nil) {
        let last = Frame.number(lastStream ?? self.streams.keys.max() ?? 0, 4)
        self.send([Frame(type: Frame.Kind.goAway, payload: last + Frame.number(0, 4))])
    }

    private func proceed(_ id: Int) {
        while let stream = self.streams[id], !stream.waiting.isEmpty, !stream.isRemoteClosed || !stream.wasReset {
            let count = min(stream.waiting.count, stream.window, self.window, 16_384)
            guard count > 0 else { return }
            let isLast = count == stream.waiting.count
            let part = Array(stream.waiting.prefix(count))
            self.streams[id]?.waiting.removeFirst(count)
            self.streams[id]?.window -= count
            self.window -= count
            if isLast { self.streams[id]?.isLocalClosed = true }
            self.send([Frame(type: Frame.Kind.data, flags: isLast ? 1 : 0, stream: id, payload: part)])
        }
    }

    // MARK: Reading

    /// Processes the node's output since the last call.
    func read() {
        self.unread += self.wire.takeBytes()
        if self.isServer, self.unread.starts(with: Self.preface) { self.unread.removeFirst(Self.preface.count) }
        var rest = self.unread[...]
        while self.violations.isEmpty, let frame = Frame(from: &rest) { self.take(frame) }
        self.unread = Array(rest)
    }

    private func take(_ frame: Frame) {
        switch frame.type {
        case Frame.Kind.headers, Frame.Kind.continuation:
            if frame.type == Frame.Kind.headers { self.endsWithBlock = frame.isLast }
            self.block += frame.payload
            if frame.flags & 4 != 0 { self.takeSection(on: frame.stream) }
        case Frame.Kind.data:
            if self.streams[frame.stream]?.sections.isEmpty != false { self.violations.append("data before a section") }
            self.streams[frame.stream]?.body += frame.payload
            if frame.isLast { self.streams[frame.stream]?.isRemoteClosed = true }
            if !frame.payload.isEmpty {
                let grant = Frame.number(frame.payload.count, 4)
                self.send([Frame(type: Frame.Kind.windowUpdate, payload: grant)])
            }
        case Frame.Kind.reset:
            self.streams[frame.stream]?.isRemoteClosed = true
            self.streams[frame.stream]?.wasReset = true
            self.streams[frame.stream]?.waiting = []
        case Frame.Kind.settings where !frame.isLast:
            for index in stride(from: 0, to: frame.payload.count, by: 6) where frame.payload[index + 1] == 4 {
                let change = frame.number(at: index + 2) - self.streamWindow
                self.streamWindow += change
                for id in self.streams.keys { self.streams[id]?.window += change }
            }
            self.send([Frame(type: Frame.Kind.settings, flags: 1)])
        case Frame.Kind.ping where !frame.isLast:
            self.send([Frame(type: Frame.Kind.ping, flags: 1, payload: frame.payload)])
        case Frame.Kind.goAway:
            self.isGoingAway = true
            // The node did not process streams above the GOAWAY's last stream ID.
            for id in self.streams.keys where id > frame.number() & Self.largestWindow {
                self.streams[id]?.wasAborted = true
            }
        case Frame.Kind.windowUpdate:
            if frame.stream == 0 {
                self.window += frame.number()
            } else {
                self.streams[frame.stream]?.window += frame.number()
            }
            for id in self.streams.keys.sorted() { self.proceed(id) }
        default: break
        }
    }

    private func takeSection(on id: Int) {
        defer { self.block = [] }
        guard let fields = try? self.decoder.decode(self.block) else {
            self.violations.append("fields that cannot be decoded")
            return
        }
        if self.isServer, self.streams[id] == nil { self.streams[id] = Stream(window: self.streamWindow) }
        guard let stream = self.streams[id], !stream.isRemoteClosed else {
            self.violations.append("a section on stream \(id), which is over")
            return
        }
        let isFirst = stream.sections.isEmpty
        if isFirst, fields.contains(name: self.isServer ? ":method" : ":status") == false {
            self.violations.append("a section without its first field")
        }
        let isInterim = isFirst && !self.isServer && fields.first(name: ":status")?.hasPrefix("1") == true
        if !isInterim { self.streams[id]?.sections.append(fields) }
        if self.endsWithBlock { self.streams[id]?.isRemoteClosed = true }
        if stream.sections.count > 1 { self.violations.append("\(stream.sections.count + 1) sections on one stream") }
    }
}
