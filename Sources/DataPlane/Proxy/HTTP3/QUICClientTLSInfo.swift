import ApusConfiguration
import Certificates
import Glibc
import Multiplexing
import Routing
import TLS

/// The TLS details of an HTTP/3 client, for requests and logs.
final class QUICClientTLSInfo: ClientTLSInfo {
    private(set) var certificate: [UInt8] = []
    private(set) var subject = ""
    /// The client certificate fields for templates, which are always empty over HTTP/3.
    ///
    /// Routes with a client certificate policy respond with 421, so that the client retries over TCP.
    var certificateVariables: [ClientCertificateVariable: String] { [:] }
    var serverCertificate: SNISelectedCertificate?
    var version: StaticString? { "TLSv1.3" }
    private(set) var serverName: String?

    /// Checks a completed handshake's SNI name and client certificate against this listener, and returns the failure, if any.
    ///
    /// The check is needed because the client may have resumed another listener's TLS session. `certificates` is the
    /// client's chain in DER.
    func validateHandshake(serverName: String?, certificates: [[UInt8]], using tls: ListenerTLS) -> TLSHandshakeFailure?
    {
        let snapshot = tls.snapshot
        if snapshot.rejectsServerName(serverName) { return .unknownName }
        self.serverName = serverName
        // Record the server certificate that SNI selected, to detect misdirected requests (421). Skip clients without
        // SNI, since reconnecting would give them the same certificate.
        if let serverName, let choice = snapshot.selector {
            self.serverCertificate = SNISelectedCertificate(
                choice,
                index: choice.certificateIndex(forName: serverName),
                domains: snapshot.domains,
                presented: snapshot.domains?.certificate(for: serverName)
            )
        }
        guard let clientAuth = tls.settings.clientCertificates else { return nil }
        guard !certificates.isEmpty else { return clientAuth.areRequired ? .clientCertificate : nil }
        guard let leaf = tls.verifyClientChain(certificates, at: Int(time(nil))) else { return .clientCertificate }
        (self.subject, self.certificate) = tls.subjectAndXFCCHeader(of: leaf)
        return nil
    }
}

/// A listener's certificates in the format of the QUIC TLS library, converted on demand per event loop.
struct QUICCertificateCache {
    /// Identifies the certificate set that the cache was built from.
    private var sourceTLSContext: AnyObject?
    /// The converted certificates and private keys, keyed by the certificate's index in the listener.
    private var certificatesByIndex: [Int: QUICIdentity] = [:]
    /// The converted on-demand certificates, by SNI name.
    private var onDemand: GenerationalCache<String, (source: DomainCertificate, identity: QUICIdentity?)> =
        GenerationalCache(capacity: 0)

    /// Returns the certificate for an SNI name, or nil if the name is rejected.
    mutating func certificateAndKey(for serverName: String?, of tls: ListenerTLS) -> QUICIdentity? {
        let snapshot = tls.snapshot
        guard !snapshot.rejectsServerName(serverName) else { return nil }
        if let serverName, let domains = snapshot.domains, let certificate = domains.certificate(for: serverName) {
            if let cached = self.onDemand.value(for: serverName), cached.source === certificate {
                return cached.identity
            }
            let (chain, key) = certificate.encoded
            let identity: QUICIdentity? = QUICIdentity(chain: chain, key: key)
            self.onDemand.capacity = domains.parsedCapacity / 16
            self.onDemand.insert((certificate, identity), for: serverName)
            return identity
        }
        if self.sourceTLSContext !== snapshot.context {
            (self.sourceTLSContext, self.certificatesByIndex) = (snapshot.context, [:])
        }
        let index = snapshot.selector?.certificateIndex(forName: serverName) ?? 0
        if self.certificatesByIndex[index] == nil {
            let (chain, key) = snapshot.encodedIdentity(at: index)
            self.certificatesByIndex[index] = QUICIdentity(chain: chain, key: key)
        }
        return self.certificatesByIndex[index]
    }
}
