import EventLoops
import HTTPWire
import NIOCore
import Routing

/// Saves a request's head and decodes its body for routing, without consuming the connection's input.
///
/// The original body bytes are forwarded unchanged once a backend is picked.
struct RoutingBodyInspector {
    enum Progress: Equatable {
        case needsMore
        case complete
        /// The body exceeds the inspection limit of every route.
        case tooLong
        /// The request body's chunked framing is invalid.
        case failed
    }

    /// The extra bytes allowed for chunk sizes and extensions when a request body is inspected for routing.
    ///
    /// Inspection stops once the encoded body exceeds twice ``maxPayloadBytes`` plus this value.
    private static let maxFramingOverhead = 16_384

    /// The original request head.
    let head: ByteBuffer
    /// The maximum number of payload bytes to inspect.
    let maxPayloadBytes: Int
    /// The CPU nanoseconds already spent on matching the request head against routes, which count toward the request's limit.
    let routeMatchingCPUNanoseconds: Int64
    /// Whether the client sent `Expect: 100-continue` and Apus, rather than the backend, responds to it.
    var handlesExpectContinue = false
    /// The body so far, without its framing.
    private(set) var decodedBody = ByteBuffer()
    private var bodyReader: BodyReader
    /// The number of body bytes scanned so far, including chunked framing.
    private(set) var scannedBytes = 0

    init(
        head: ByteBuffer,
        framing: RequestFraming,
        maxPayloadBytes: Int,
        spentMatchBudget: Int64
    ) {
        self.head = head
        self.maxPayloadBytes = maxPayloadBytes
        self.routeMatchingCPUNanoseconds = spentMatchBudget
        self.bodyReader = BodyReader(framing)
    }

    var bufferedBytes: Int { self.head.readableBytes + self.decodedBody.readableBytes + self.scannedBytes }

    /// Decodes the bytes that have arrived since the last call.
    ///
    /// `receivedBytes` holds all bytes received after the head, including those already scanned.
    mutating func scan(input receivedBytes: ByteBuffer) -> Progress {
        var rest = receivedBytes
        rest.moveReaderIndex(forwardBy: self.scannedBytes)
        let before = rest.readableBytes
        var payload = self.decodedBody
        self.decodedBody = ByteBuffer()
        let result = self.bodyReader.read(&rest, as: .plain) { payload.writeImmutableBuffer($0) }
        self.decodedBody = payload
        self.scannedBytes += before - rest.readableBytes
        switch result {
        case .failed: return .failed
        case .complete: return payload.readableBytes > self.maxPayloadBytes ? .tooLong : .complete
        case .needsMore:
            let isOnWireTooLong =
                self.scannedBytes + rest.readableBytes > 2 * self.maxPayloadBytes + Self.maxFramingOverhead
            return payload.readableBytes > self.maxPayloadBytes || isOnWireTooLong ? .tooLong : .needsMore
        }
    }
}
