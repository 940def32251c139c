import Certificates
import NIOCore
import NIOTLS

/// Describes why a backend's response failed a health check.
struct HealthCheckError: Error { let text: String }

/// Reads the response to one health check from a connection.
///
/// Confined to its event loop.
final class HealthCheckHandler: ChannelInboundHandler, @unchecked Sendable {
    typealias InboundIn = ByteBuffer

    /// The maximum number of bytes searched for the expected text.
    private static let textMax = 65_536
    /// The HTTP status reported when the expected text is found.
    static let statusOfText = 200
    /// The failure reason if a stream or datagram lacks the expected bytes.
    static let otherText = "unexpected response"

    private var answer: HealthCheckProbe.ExpectedResponse
    /// The bytes received so far by a text check.
    private var bytes = ByteBuffer()
    private var ended: ((Int?, String?) -> Void)?
    private var fault: String?
    /// Called once when the TLS handshake is done, where there is one.
    var secured: ((any Channel) -> Void)?

    /// Creates a handler.
    ///
    /// - Parameters:
    ///   - expectedResponse: The response that a healthy backend sends.
    ///   - ended: Called once with the status or, on failure, with nil and the reason if it is known.
    init(
        expecting answer: HealthCheckProbe.ExpectedResponse = .response(HealthCheckResponseReader()),
        ended: @escaping (Int?, String?) -> Void
    ) {
        self.answer = answer
        self.ended = ended
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) { self.read(self.unwrapInboundIn(data)) }

    func read(_ arrived: ByteBuffer) {
        guard self.ended != nil else { return }
        switch self.answer {
        case .none, .datagram: break
        case .text(let text): self.look(for: text, in: arrived)
        case .response(var response):
            // Removed from `self`, so that it is not copied while it grows.
            self.answer = .none
            let outcome = response.read(arrived)
            self.answer = .response(response)
            self.use(outcome)
        }
    }

    private func use(_ outcome: HealthCheckResponseReader.Outcome) {
        switch outcome {
        case .incomplete: break
        case .status(let status): self.end(status)
        case .wrong(let fault):
            self.fault = self.fault ?? fault
            self.end(nil)
        }
    }

    /// Searches the newly received bytes for `text`.
    private func look(for text: [UInt8], in arrived: ByteBuffer) {
        let before = self.bytes.readableBytes
        self.bytes.writeImmutableBuffer(arrived)
        if self.bytes.withUnsafeReadableBytes({ $0.contains(text, from: before - text.count + 1) }) {
            self.end(Self.statusOfText)
        } else if self.bytes.readableBytes > Self.textMax {
            self.fault = Self.otherText
            self.end(nil)
        }
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        guard case .handshakeCompleted? = event as? TLSUserEvent, let secured = self.secured else { return }
        self.secured = nil
        secured(context.channel)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        self.fault = self.fault ?? BackendTLSError(error)?.text ?? (error as? HealthCheckError)?.text
        context.close(promise: nil)
    }

    func channelInactive(context: ChannelHandlerContext) { self.connectionEnded() }

    func connectionEnded() {
        guard self.ended != nil else { return }
        switch self.answer {
        case .response(let response) where self.fault == nil: self.use(response.ended())
        case .text where self.bytes.readableBytes > 0: self.fault = self.fault ?? Self.otherText
        default: break
        }
        self.end(nil)
    }

    private func end(_ status: Int?) {
        let ended = self.ended
        self.ended = nil
        ended?(status, self.fault)
    }
}
