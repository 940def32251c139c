import ApusConfiguration
import Certificates
import Glibc
import Multiplexing
import Routing

/// What requests and logs know of the TLS of a client of HTTP/3.
final class QUICSecurity: ClientSecurity {
    private(set) var certificate: [UInt8] = []
    private(set) var subject = ""
    var shown: ShownCertificate?
    var version: StaticString? { "TLSv1.3" }

    /// Checks a client whose handshake is done, which may have resumed a session of any listener; returns why it is refused.
    ///
    /// `certificates`: Its chain in DER.
    func establish(name: String?, certificates: [[UInt8]], by tls: ListenerTLS) -> HandshakeFailure? {
        let snapshot = tls.snapshot
        if snapshot.refuses(name) { return .unknownName }
        // A client that names no host could not have asked for another certificate.
        if name != nil, let choice = snapshot.choice {
            self.shown = ShownCertificate(choice, place: choice.place(forName: name))
        }
        guard let asked = tls.configured.clientCertificates else { return nil }
        guard !certificates.isEmpty else { return asked.areRequired ? .clientCertificate : nil }
        guard let leaf = tls.verified(certificates, at: Int(time(nil))) else { return .clientCertificate }
        (self.subject, self.certificate) = tls.describe(client: leaf)
        return nil
    }
}

/// A listener's certificates as the TLS library of QUIC takes them, each made when a client of this event loop first needs it.
struct QUICIdentities {
    /// Stands for the set of certificates that they were made of.
    private var source: AnyObject?
    /// By their index among the listener's.
    private var made: [Int: QUICIdentity] = [:]

    /// The certificate for a client that asks for a name, or for none; nil where it is refused.
    mutating func identity(for name: String?, of tls: ListenerTLS) -> QUICIdentity? {
        let snapshot = tls.snapshot
        guard !snapshot.refuses(name) else { return nil }
        if self.source !== snapshot.context { (self.source, self.made) = (snapshot.context, [:]) }
        let place = snapshot.choice?.place(forName: name) ?? 0
        if self.made[place] == nil {
            let (chain, key) = snapshot.encodedIdentity(at: place)
            self.made[place] = QUICIdentity(chain: chain, key: key)
        }
        return self.made[place]
    }
}
