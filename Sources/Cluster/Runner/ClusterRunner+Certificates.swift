import Cryptography
import Gossip
import NIOCore

/// A request for another member's certificates.
struct PendingCertificateRequest {
    /// The key pair that the response is encrypted for.
    let ephemeralKey: EphemeralEncryption.KeyPair
    /// Completed with the member's certificate response, or with nil if none arrives.
    let promise: EventLoopPromise<[UInt8]?>
}

/// Transfers certificates and their private keys between members.
///
/// Inside the sealed transfer they are encrypted again for the requester alone. Recorded traffic thus stays unreadable
/// even if the cluster key leaks later.
extension ClusterRunner {
    /// The timeout for a certificate request, which would never complete if the gossip state machine restarted
    /// meanwhile.
    private static let certificateTimeout = TimeAmount.seconds(8)

    /// Whether private keys may be sent: not in an insecure cluster, where anybody can ask for them.
    private var isClusterEncrypted: Bool { self.sealer.keyID != nil }

    /// Announces the hash of this node's certificates.
    func announceCertificates(_ digest: UInt64) {
        guard self.isClusterEncrypted else { return }
        self.certificateDigest = digest
        self.dispatch(.certificates(digest: digest))
    }

    /// Requests a member's certificates.
    ///
    /// Yields nil without a response, or if another request to it is in progress.
    func requestCertificates(of name: String, _ request: [UInt8]) -> EventLoopFuture<[UInt8]?> {
        guard self.isClusterEncrypted, self.lifecycle == .running, self.certificateRequests[name] == nil,
            let seal = EphemeralEncryption.KeyPair(secret: Self.randomBytes())
        else { return self.eventLoop.makeSucceededFuture(nil) }
        let promise = self.eventLoop.makePromise(of: [UInt8]?.self)
        self.certificateRequests[name] = PendingCertificateRequest(ephemeralKey: seal, promise: promise)
        let timer = self.eventLoop.scheduleTask(in: Self.certificateTimeout) {
            self.completeCertificateRequest(nil, of: name)
        }
        promise.futureResult.whenComplete { _ in timer.cancel() }
        self.dispatch(.requestCertificates(of: name, question: seal.publicKey + request))
        return promise.futureResult
    }

    func completeCertificateRequest(_ response: [UInt8]?, of name: String) {
        guard let offer = self.certificateRequests.removeValue(forKey: name) else { return }
        offer.promise.succeed(response.flatMap { offer.ephemeralKey.open($0) })
    }

    /// Responds to another member's request for certificates.
    func respondToCertificateRequest(_ request: [UInt8], of name: String) -> [UInt8]? {
        guard self.isClusterEncrypted, request.count >= EphemeralEncryption.keySize,
            let response = self.hooks.certificates(Array(request.dropFirst(EphemeralEncryption.keySize)), name)
        else { return nil }
        let publicKey = Array(request.prefix(EphemeralEncryption.keySize))
        return EphemeralEncryption.seal(response, for: publicKey, secret: Self.randomBytes())
    }

    private static func randomBytes() -> [UInt8] {
        var generator = SystemRandomNumberGenerator()
        return (0..<EphemeralEncryption.keySize).map { _ in UInt8.random(in: .min ... .max, using: &generator) }
    }
}
