import Certificates
import EventLoops
import NIOCore
import NIOSSL
import Routing

/// The owner of a TLS handshake, which may be ended to make room for others.
protocol HandshakeOwner: AnyObject {
    func endHandshake(_ failure: HandshakeFailure)
}

extension ClientConnection: HandshakeOwner {}

/// What requests and logs know of a client's TLS.
protocol ClientSecurity: ClientIdentity {
    /// The certificate that it was shown; nil where the listener has no other.
    var shown: ShownCertificate? { get set }
    /// The version of TLS that was agreed upon; nil before.
    var version: StaticString? { get }
}

final class ClientTLS: SecuredConnection, ClientSecurity {
    var certificate: [UInt8] = []
    var subject = ""
    var shown: ShownCertificate?
    var version: StaticString?
    /// Whose connection it is, while the handshake is under way.
    fileprivate(set) var owner: (any HandshakeOwner)?
    /// Whether the handshake is under way.
    var isQueued: Bool { self.owner != nil }
    fileprivate var next: ClientTLS?
    fileprivate unowned(unsafe) var previous: ClientTLS?
}

/// A listener's handshakes under way on one event loop, the oldest first.
struct HandshakeQueue {
    private var first: ClientTLS?
    private unowned(unsafe) var last: ClientTLS?
    private(set) var count = 0

    /// Appends a connection's handshake.
    mutating func append(_ tls: ClientTLS, of owner: any HandshakeOwner) {
        tls.owner = owner
        tls.previous = self.last
        if let last = self.last { last.next = tls } else { self.first = tls }
        self.last = tls
        self.count += 1
    }

    /// Removes a connection's handshake; does nothing when it is not there.
    mutating func remove(_ tls: ClientTLS) {
        guard tls.owner != nil else { return }
        let (previous, next) = (tls.previous, tls.next)
        tls.owner = nil
        tls.previous = nil
        tls.next = nil
        if let next { next.previous = previous } else { self.last = previous }
        if let previous { previous.next = next } else { self.first = next }
        self.count -= 1
    }

    /// Whose handshake has been under way longest.
    var oldest: (any HandshakeOwner)? { self.first?.owner }
}

extension LoopListener {
    /// A handshake begins.
    ///
    /// A client that sends nothing would hold a slot until its timeout. So where all are taken the oldest handshake is ended for
    /// the newest, which may be meant in earnest.
    ///
    /// `loops`: Event loops of the node, each of which has an equal share of the limit.
    func beginHandshake(_ tls: ClientTLS, of owner: any HandshakeOwner, loops: Int) {
        if self.handshakes.count >= max(1, self.settings.handshakes.limit / loops) {
            self.handshakes.oldest?.endHandshake(.limit)
        }
        self.handshakes.append(tls, of: owner)
    }
}
