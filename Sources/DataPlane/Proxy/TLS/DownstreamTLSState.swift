import ApusConfiguration
import Backends
import Certificates
import EventLoops
import NIOCore
import NIOSSL
import Routing
import TLS

/// The connection that performs a TLS handshake.
///
/// It is notified if the concurrent handshake limit evicts the handshake.
protocol TLSHandshakeDelegate: AnyObject {
    func failHandshake(_ failure: TLSHandshakeFailure)
    /// Moves the handshake to its slot in `handshakes`, and suspends its timeout while it waits for a certificate.
    func suspendHandshake(in handshakes: HeldHandshakes)
    /// Restarts the timeout of `tls.handshakes`.
    func resumeHandshake()
}

extension ClientConnection: TLSHandshakeDelegate {
    func suspendHandshake(in handshakes: HeldHandshakes) {
        if let tls = self.tls { self.listener.handshakeQueue.move(tls, to: handshakes) }
        self.setDeadline(.handshake, now: self.worker.now, after: HeldHandshakeHandler.connectionTimeout)
    }

    func resumeHandshake() {
        self.setDeadline(
            .handshake,
            now: self.worker.now,
            after: self.listener.current.settings.tlsHandshakeLimits.timeout
        )
    }
}

/// A client's TLS details, for requests and logs.
protocol ClientTLSInfo: ClientCertificateIdentity {
    /// The server certificate that was presented, or nil if the listener has only one.
    var serverCertificate: SNISelectedCertificate? { get set }
    /// The negotiated TLS version; nil until the handshake completes.
    var version: StaticString? { get }
    /// The SNI name, if the client sent one.
    var serverName: String? { get }
}

final class DownstreamTLSState: TLSConnectionState, ClientTLSInfo {
    var certificate: [UInt8] = []
    var subject = ""
    /// The verifier for the SNI name's client certificate policy, if any.
    var clientVerifier: ClientCertificateVerifier?
    var certificateVariables: [ClientCertificateVariable: String] = [:]
    var serverCertificate: SNISelectedCertificate?
    var version: StaticString?
    var serverName: String?
    /// Whether the client has sent anything besides a PROXY header.
    var hasReceivedBytes: Bool = false
    /// The owning connection, set only during the handshake.
    fileprivate(set) var handshakeDelegate: (any TLSHandshakeDelegate)?
    /// Whether the handshake is in progress.
    var isHandshaking: Bool { self.handshakeDelegate != nil }
    /// Where the handshake has its slot, if it has left the queue to wait for a certificate.
    fileprivate var heldHandshakes: HeldHandshakes?
    fileprivate var nextHandshake: DownstreamTLSState?
    fileprivate unowned(unsafe) var previousHandshake: DownstreamTLSState?
}

/// A listener's handshakes in progress on one event loop, oldest first.
struct PendingTLSHandshakeQueue {
    private var first: DownstreamTLSState?
    private unowned(unsafe) var last: DownstreamTLSState?
    /// Counts the handshakes of all event loops.
    private let total: NonBlockingSemaphore

    init(total: NonBlockingSemaphore) {
        self.total = total
    }

    /// Appends a connection to the queue of TLS handshakes in progress.
    mutating func append(_ tls: DownstreamTLSState, delegate: any TLSHandshakeDelegate) {
        tls.handshakeDelegate = delegate
        tls.previousHandshake = self.last
        if let last = self.last { last.nextHandshake = tls } else { self.first = tls }
        self.last = tls
        self.total.forceAcquire()
    }

    /// Frees the slot of a connection's TLS handshake, if one is in progress.
    mutating func remove(_ tls: DownstreamTLSState) {
        guard tls.handshakeDelegate != nil else { return }
        tls.handshakeDelegate = nil
        if let handshakes = tls.heldHandshakes.take() { handshakes.freeSlot() } else { self.unlink(tls) }
    }

    /// Takes a handshake in progress out of the queue for good, so that it neither evicts others nor is evicted.
    mutating func move(_ tls: DownstreamTLSState, to handshakes: HeldHandshakes) {
        self.unlink(tls)
        tls.heldHandshakes = handshakes
    }

    private mutating func unlink(_ tls: DownstreamTLSState) {
        let (previous, next) = (tls.previousHandshake, tls.nextHandshake)
        tls.previousHandshake = nil
        tls.nextHandshake = nil
        if let next { next.previousHandshake = previous } else { self.last = previous }
        if let previous { previous.nextHandshake = next } else { self.first = next }
        self.total.release()
    }

    /// The connection with the oldest TLS handshake in progress.
    var oldest: (any TLSHandshakeDelegate)? { self.first?.handshakeDelegate }
}

extension PerLoopListenerState {
    /// Registers a handshake, evicting this loop's oldest at the limit.
    ///
    /// Otherwise silent clients could hold every slot until they time out.
    func beginHandshake(_ tls: DownstreamTLSState, delegate: any TLSHandshakeDelegate) {
        if self.counters.tlsHandshakes.count >= self.current.settings.tlsHandshakeLimits.limit {
            self.handshakeQueue.oldest?.failHandshake(.limit)
        }
        self.handshakeQueue.append(tls, delegate: delegate)
    }

    /// Frees the slot of a failed handshake and counts it, unless the client closed without sending, as TCP probes do.
    func endHandshake(_ tls: DownstreamTLSState, after failure: TLSHandshakeFailure) {
        let isEmptyProbe: Bool = failure == .closed && !tls.hasReceivedBytes
        if tls.isHandshaking, !isEmptyProbe { self.metrics.handshakeFailuresByReason[Int(failure.rawValue)] &+= 1 }
        self.handshakeQueue.remove(tls)
    }
}
