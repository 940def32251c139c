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
        /// The body is complete, or its rest cannot change the route.
        case complete
        /// The body is too large to match in one step.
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
    /// The maximum number of payload bytes that are matched in one step.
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
    /// Takes the payload instead of ``decodedBody`` once that is too long.
    private(set) var largeBodyScan: BodyScan?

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

    var bufferedBytes: Int {
        self.head.readableBytes + self.decodedBody.readableBytes + self.scannedBytes
            + (self.largeBodyScan?.capturedBytes ?? 0)
    }

    /// The state of the body for route matching, given the bytes of ``decodedBody``.
    func view(of payload: UnsafeRawBufferPointer) -> RequestBodyView {
        self.largeBodyScan.map(RequestBodyView.scanned) ?? .whole(payload)
    }

    var payloadBytes: UInt64 { self.bodyReader.payloadBytes }

    /// Passes the payload so far, and all further payload, to a scan.
    mutating func beginLargeBodyScan(_ scan: BodyScan) {
        self.decodedBody.withUnsafeReadableBytes { scan.scan($0) }
        (self.largeBodyScan, self.decodedBody) = (scan, ByteBuffer())
    }

    /// Records that the scanned bytes have left the connection's input.
    mutating func forgetInput() { self.scannedBytes = 0 }

    /// Decodes the bytes that have arrived since the last call.
    ///
    /// `receivedBytes` holds all bytes received after the head, including those already scanned.
    mutating func scan(input receivedBytes: ByteBuffer) -> Progress {
        var rest = receivedBytes
        rest.moveReaderIndex(forwardBy: self.scannedBytes)
        let before = rest.readableBytes
        if let scan = self.largeBodyScan {
            let result = self.bodyReader.read(&rest, as: .plain) { $0.withUnsafeReadableBytes { scan.scan($0) } }
            self.scannedBytes += before - rest.readableBytes
            guard result != .failed else { return .failed }
            scan.update(isComplete: result == .complete)
            return scan.isDecided ? .complete : .needsMore
        }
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
            let length = self.bodyReader.payloadBytes &+ (self.bodyReader.remainingContentLength ?? 0)
            return length > self.maxPayloadBytes || isOnWireTooLong ? .tooLong : .needsMore
        }
    }
}
