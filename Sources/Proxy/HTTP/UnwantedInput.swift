import EventLoops
import HTTPWire
import NIOCore

/// What a client sends behind the last answer of its connection: it is read and thrown away, since a connection with unread
/// bytes would be reset, and the answer lost.
///
/// A client that is still sending a request's body reads the answer when it is done. It may take its time for that, within the
/// limits that hold for any body.
final class UnwantedInput {
    /// Nanoseconds that a client has to read the last answer and to end the connection: as nginx's `lingering_timeout`.
    static let lingerTime: UInt64 = 5_000_000_000
    /// The most bytes beyond the request's body that are thrown away.
    private static let sizeMax = 64 << 20

    /// The rest of the request's body.
    private var body: BodyReader
    /// An incomplete line between two chunks.
    private var tail = ByteBuffer()
    private var pace: ClientPace?
    private let bodyPause: UInt64
    private var size = 0

    /// For a connection on which no request body is unfinished.
    init() {
        self.body = BodyReader(RequestFraming.none)
        self.bodyPause = 0
    }

    /// The rest of a body.
    ///
    /// - Parameters:
    ///   - body: Reads it.
    ///   - pause: Nanoseconds between two parts at most.
    ///   - rate: Bytes a second at least; 0 for any rate.
    init(_ body: BodyReader, pause: UInt64, rate: UInt64) {
        self.body = body
        self.bodyPause = pause
        self.pace = rate > 0 ? ClientPace(rate: rate, grace: pause) : nil
    }

    /// The rest of a request whose answer the client has already.
    convenience init(restOf exchange: Exchange) {
        let rate = exchange.connection.listener.settings.minRate
        self.init(exchange.requestBody, pause: exchange.bodyTimeout, rate: rate)
    }

    /// Whether some of the request's body is still to come.
    var isBody: Bool { !self.body.isComplete }

    /// Nanoseconds that the client may be silent for.
    var pause: UInt64 { self.isBody ? max(self.bodyPause, Self.lingerTime) : Self.lingerTime }

    func waitBegan(now: UInt64) { self.pace?.waitBegan(now: now) }

    /// Throws bytes away; false when there are too many, or too few for the time that they took.
    func discard(_ arrived: ByteBuffer, now: UInt64) -> Bool {
        guard self.isBody else {
            self.size += arrived.readableBytes
            return self.size <= Self.sizeMax
        }
        var bytes = self.tail
        bytes.writeImmutableBuffer(arrived)
        self.tail = ByteBuffer()
        switch self.body.read(&bytes, as: .plain, emit: { _ in }) {
        case .complete: return true
        // Behind broken framing nothing counts as the body any more.
        case .failed: self.body = BodyReader(RequestFraming.none)
        case .needsMore: self.tail = bytes
        }
        self.pace?.waitEnded(now: now)
        self.pace?.waitBegan(now: now)
        return self.pace?.isTooSlow(bytes: self.body.payloadBytes) != true
    }
}

extension Exchange {
    /// Skips a body that has arrived completely and that nobody needs, so that the connection can go on.
    func skipWholeBody() {
        let connection = self.connection
        guard self.machine.request == .receivingBody, var bytes = connection.input.bytes else { return }
        var reader = self.requestBody
        guard reader.read(&bytes, as: .plain, emit: { _ in }) == .complete, reader.payloadBytes <= self.bodySizeMax
        else { return }
        self.requestBody = reader
        connection.input.bytes = bytes.readableBytes > 0 ? bytes : nil
        self.machine.requestEnded()
    }
}
