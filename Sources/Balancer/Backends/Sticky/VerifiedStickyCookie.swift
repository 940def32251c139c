import Base

/// A sticky cookie with a valid signature, which a client connection remembers to avoid verifying it for each request.
///
/// It stands only for the signature. The cookie's age and backend are checked each time.
package final class VerifiedStickyCookie {
    private let value: [UInt8]
    /// The key that verified the cookie.
    ///
    /// Each ``StickyCookieTable`` has its own signers, so another pool or a table with new keys verifies it again.
    private let signer: StickyCookieSigner
    let keyIndex: Int
    let payload: StickyCookieSigner.CookiePayload

    /// Returns nil unless one of `signers` has signed the cookie value.
    init?(_ value: UnsafeRawBufferPointer, signers: [StickyCookieSigner]) {
        guard value.count == StickyCookieSigner.encodedLength, let signed = Base64.decode(value, as: .url) else {
            return nil
        }
        for (index, signer) in signers.enumerated() {
            guard let payload = signer.verify(signed) else { continue }
            self.value = Array(value)
            self.signer = signer
            self.keyIndex = index
            self.payload = payload
            return
        }
        return nil
    }

    /// Whether verifying `value` with `signers` would yield this cookie.
    func matches(_ value: UnsafeRawBufferPointer, signers: [StickyCookieSigner]) -> Bool {
        guard self.keyIndex < signers.count, signers[self.keyIndex] === self.signer, value.count == self.value.count
        else { return false }
        // Compare in constant time, because a downstream proxy sends the cookies of many users on one connection.
        return zip(self.value, value).reduce(UInt8(0)) { $0 | ($1.0 ^ $1.1) } == 0
    }
}
