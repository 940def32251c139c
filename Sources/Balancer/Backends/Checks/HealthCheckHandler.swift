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

    /// The synthetic HTTP status that a TCP health check reports when its steps are complete.
    static let syntheticSuccessStatus = 200
    /// The failure reason if a stream or datagram lacks the expected bytes.
    static let mismatchReason = "unexpected response"

    private var expectedResponse: HealthCheckProbe.ExpectedResponse
    /// The progress of a TCP health check with steps.
    private var script: HealthCheckScript?
    /// Sends the script's payloads; nil until the connection is established.
    private var send: ((ByteBuffer) -> Void)?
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
        if case .script(let script) = expectedResponse { self.script = script }
        self.onCompletion = ended
    }

    /// The failure reason if the backend has responded, but so far without the expected content.
    var mismatch: String? {
        if case .response(let response) = self.expectedResponse { response.mismatch } else { self.script?.mismatch }
    }

    /// Starts the steps of a TCP health check on an established connection.
    func startScript(send: @escaping (ByteBuffer) -> Void) {
        self.send = send
        self.runScript()
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) { self.read(self.unwrapInboundIn(data)) }

    func read(_ responseBytes: ByteBuffer) {
        guard self.onCompletion != nil else { return }
        switch self.expectedResponse {
        case .none, .datagram: break
        case .script:
            self.script?.receive(responseBytes)
            self.runScript()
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

    private func runScript() {
        while let send = self.send, let action = self.script?.next() {
            switch action {
            case .send(let bytes): send(bytes)
            case .wait: return
            case .pass: self.handle(.status(Self.syntheticSuccessStatus))
            case .fail: self.handle(.invalid(self.mismatch))
            }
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
        case .script: self.failureReason = self.failureReason ?? self.mismatch
        default: break
        }
        self.complete(status: nil)
    }

    private func complete(status: Int?) {
        let ended = self.onCompletion
        self.onCompletion = nil
        self.send = nil
        ended?(status, self.failureReason)
    }
}
