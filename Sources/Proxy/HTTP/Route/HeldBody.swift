import EventLoops
import HTTPWire
import NIOCore
import Routing

/// A request whose route depends on its body: its head is kept, and the body is read without removing it from the connection's
/// input.
///
/// The bytes of the body stay with the connection and go to the backend as they came, once it is known which.
struct HeldBody {
    enum Progress: Equatable {
        case needsMore
        case complete
        /// It is longer than any route reads.
        case tooLong
        /// The framing is broken.
        case failed
    }

    /// Bytes on the wire at most beyond twice the payload: chunks may be tiny and have extensions.
    private static let framingAllowance = 16_384

    /// The request's head as it came.
    let head: ByteBuffer
    /// The limits it was parsed with.
    let headLimits: HeadLimits
    /// The most bytes of payload that are read.
    let limit: Int
    /// What looking for the route by the head has cost; see ``ScanBudget/used``.
    let routingCost: Int64
    /// See ``Admission/Verdict/postponed``.
    var postponed: [RequestLimit] = []
    /// Whether the client waits for 100 (Continue), which this node sends.
    var answersExpect = false
    /// The body so far, without its framing.
    private(set) var payload = ByteBuffer()
    private var reader: BodyReader
    /// Bytes on the wire that were read so far.
    private(set) var scannedBytes = 0

    init(head: ByteBuffer, headLimits: HeadLimits, framing: RequestFraming, limit: Int, routingCost: Int64) {
        self.head = head
        self.headLimits = headLimits
        self.limit = limit
        self.routingCost = routingCost
        self.reader = BodyReader(framing)
    }

    /// Memory that this holds, in bytes.
    var heldBytes: Int { self.head.readableBytes + self.payload.readableBytes + self.scannedBytes }

    /// Reads what came since the last call.
    ///
    /// `waiting`: All bytes behind the head that have arrived; it begins with those that were read before.
    mutating func look(at waiting: ByteBuffer) -> Progress {
        var rest = waiting
        rest.moveReaderIndex(forwardBy: self.scannedBytes)
        let before = rest.readableBytes
        var payload = self.payload
        self.payload = ByteBuffer()
        let result = self.reader.read(&rest, as: .plain) { payload.writeImmutableBuffer($0) }
        self.payload = payload
        self.scannedBytes += before - rest.readableBytes
        switch result {
        case .failed: return .failed
        case .complete: return payload.readableBytes > self.limit ? .tooLong : .complete
        case .needsMore:
            let isOnWireTooLong = self.scannedBytes + rest.readableBytes > 2 * self.limit + Self.framingAllowance
            return payload.readableBytes > self.limit || isOnWireTooLong ? .tooLong : .needsMore
        }
    }
}
