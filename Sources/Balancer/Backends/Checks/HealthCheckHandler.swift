import NIOCore
import NIOTLS
import TLS

/// Describes why a backend's response failed a health check.
struct HealthCheckError: Error { let message: String }

/// Reads the response to one health check from a connection.
///
/// Confined to its event loop.
final class HealthCheckHandler: ChannelInboundHandler, @unchecked Sendable {
    typealias InboundIn = ByteBuffer

    /// The maximum number of bytes searched for the expected text.
    private static let maxSearchedBytes = 65_536
    /// The synthetic HTTP status that a TCP health check reports when it finds the expected text.
    static let syntheticSuccessStatus = 200
    /// The failure reason if a stream or datagram lacks the expected bytes.
    static let mismatchReason = "unexpected response"

    private var expectedResponse: HealthCheckProbe.ExpectedResponse
    /// The bytes received so far by a TCP health check that waits for an expected string.
    private var receivedBytes = ByteBuffer()
    private var onCompletion: ((Int?, String?) -> Void)?
    private var failureReason: String?
    /// Called once when the TLS handshake completes; never called for a plaintext check.
    var onHandshakeCompleted: ((any Channel) -> Void)?

    /// Creates a handler.
    ///
    /// - Parameters:
    ///   - expectedResponse: The response that a healthy backend sends.
    ///   - ended: Called once with the status or, on failure, with nil and the reason if it is known.
    init(
        expecting expectedResponse: HealthCheckProbe.ExpectedResponse = .response(HealthCheckResponseReader()),
        ended: @escaping (Int?, String?) -> Void
    ) {
        self.expectedResponse = expectedResponse
        self.onCompletion = ended
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) { self.read(self.unwrapInboundIn(data)) }

    func read(_ responseBytes: ByteBuffer) {
        guard self.onCompletion != nil else { return }
        switch self.expectedResponse {
        case .none, .datagram: break
        case .text(let text): self.search(for: text, in: responseBytes)
        case .response(var response):
            // Move the response reader out of `self` to avoid copy-on-write while its buffer grows.
            self.expectedResponse = .none
            let outcome = response.read(responseBytes)
            self.expectedResponse = .response(response)
            self.handle(outcome)
        }
    }

    private func handle(_ outcome: HealthCheckResponseReader.Outcome) {
        switch outcome {
        case .incomplete: break
        case .status(let status): self.complete(status: status)
        case .invalid(let failureReason):
            self.failureReason = self.failureReason ?? failureReason
            self.complete(status: nil)
        }
    }

    /// Searches the newly received bytes for `expectedBytes`.
    private func search(for expectedBytes: [UInt8], in newBytes: ByteBuffer) {
        let before = self.receivedBytes.readableBytes
        self.receivedBytes.writeImmutableBuffer(newBytes)
        if self.receivedBytes.withUnsafeReadableBytes({
            $0.contains(expectedBytes, from: before - expectedBytes.count + 1)
        }) {
            self.complete(status: Self.syntheticSuccessStatus)
        } else if self.receivedBytes.readableBytes > Self.maxSearchedBytes {
            self.failureReason = Self.mismatchReason
            self.complete(status: nil)
        }
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        guard case .handshakeCompleted? = event as? TLSUserEvent, let onHandshakeCompleted = self.onHandshakeCompleted
        else { return }
        self.onHandshakeCompleted = nil
        onHandshakeCompleted(context.channel)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        self.failureReason =
            self.failureReason ?? BackendTLSError(error)?.logMessage ?? (error as? HealthCheckError)?.message
        context.close(promise: nil)
    }

    func channelInactive(context: ChannelHandlerContext) { self.connectionEnded() }

    func connectionEnded() {
        guard self.onCompletion != nil else { return }
        switch self.expectedResponse {
        case .response(let response) where self.failureReason == nil: self.handle(response.outcomeAtEndOfInput())
        case .text where self.receivedBytes.readableBytes > 0:
            self.failureReason = self.failureReason ?? Self.mismatchReason
        default: break
        }
        self.complete(status: nil)
    }

    private func complete(status: Int?) {
        let ended = self.onCompletion
        self.onCompletion = nil
        ended?(status, self.failureReason)
    }
}
