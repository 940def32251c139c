import Cryptography
import Gossip
import NIOCore

/// A request for another member's certificates.
struct PendingCertificateRequest {
    /// The key pair that the response is encrypted for.
    let seal: EphemeralSeal.Offer
    /// Completed with the response; nil without one.
    let promise: EventLoopPromise<[UInt8]?>
}

/// Transfers certificates and their private keys between members.
///
/// Inside the sealed transfer they are encrypted again for the requester alone. Recorded traffic thus stays unreadable
/// even if the cluster key leaks later.
extension ClusterRunner {
    /// The timeout for a response; needed because a gossip machine that is replaced meanwhile forgets the request.
    private static let certificatePatience = TimeAmount.seconds(8)

    /// Whether private keys may be sent: not in an insecure cluster, where anybody can ask for them.
    private var isPrivate: Bool { self.sealer.keyID != nil }

    /// Announces the hash of this node's certificates.
    func announceCertificates(_ digest: UInt64) {
        guard self.isPrivate else { return }
        self.certificateDigest = digest
        self.feed(.certificates(digest: digest))
    }

    /// Requests a member's certificates.
    ///
    /// Yields nil without a response, or if another request to it is in progress.
    func askForCertificates(of name: String, _ question: [UInt8]) -> EventLoopFuture<[UInt8]?> {
        guard self.isPrivate, self.life == .running, self.certificateOffers[name] == nil,
            let seal = EphemeralSeal.Offer(secret: Self.randomBytes())
        else { return self.eventLoop.makeSucceededFuture(nil) }
        let promise = self.eventLoop.makePromise(of: [UInt8]?.self)
        self.certificateOffers[name] = PendingCertificateRequest(seal: seal, promise: promise)
        let alarm = self.eventLoop.scheduleTask(in: Self.certificatePatience) { self.gotCertificates(nil, of: name) }
        promise.futureResult.whenComplete { _ in alarm.cancel() }
        self.feed(.askForCertificates(of: name, question: seal.publicKey + question))
        return promise.futureResult
    }

    func gotCertificates(_ answer: [UInt8]?, of name: String) {
        guard let offer = self.certificateOffers.removeValue(forKey: name) else { return }
        offer.promise.succeed(answer.flatMap { offer.seal.open($0) })
    }

    /// Responds to another member's request for certificates.
    func answerForCertificates(_ question: [UInt8], of name: String) -> [UInt8]? {
        guard self.isPrivate, question.count >= EphemeralSeal.keySize,
            let answer = self.hooks.certificates(Array(question.dropFirst(EphemeralSeal.keySize)), name)
        else { return nil }
        let publicKey = Array(question.prefix(EphemeralSeal.keySize))
        return EphemeralSeal.seal(answer, for: publicKey, secret: Self.randomBytes())
    }

    private static func randomBytes() -> [UInt8] {
        var generator = SystemRandomNumberGenerator()
        return (0..<EphemeralSeal.keySize).map { _ in UInt8.random(in: .min ... .max, using: &generator) }
    }
}
