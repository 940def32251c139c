import CNettle

/// AES-256-GCM authenticated encryption (NIST SP 800-38D).
///
/// Never reuse a nonce with the same key.
package enum AES256GCM {
    package static let keySize = 32
    package static let nonceSize = 12
    /// The size in bytes of the tag appended to the ciphertext.
    package static let tagSize = 16

    /// Encrypts and authenticates a message.
    ///
    /// - Parameters:
    ///   - plaintext: The bytes to encrypt.
    ///   - key: ``keySize`` bytes.
    ///   - nonce: ``nonceSize`` bytes that were never used with this key.
    ///   - associatedData: Bytes that are authenticated but not encrypted.
    /// - Returns: The ciphertext followed by the tag; nil if the key or nonce has the wrong size.
    package static func seal(
        _ plaintext: [UInt8],
        key: SymmetricKey,
        nonce: [UInt8],
        authenticating associatedData: [UInt8]
    ) -> [UInt8]? {
        guard var state = makeContext(key: key, nonce: nonce, associatedData) else { return nil }
        return [UInt8](unsafeUninitializedCapacity: plaintext.count + tagSize) { buffer, written in
            guard let start = buffer.baseAddress else { return }
            nettle_gcm_aes256_encrypt(&state, plaintext.count, start, plaintext)
            nettle_gcm_aes256_digest(&state, tagSize, start + plaintext.count)
            written = plaintext.count + tagSize
        }
    }

    /// Decrypts the output of ``seal(_:key:nonce:authenticating:)``; nil if authentication fails.
    package static func open(
        _ sealed: ArraySlice<UInt8>,
        key: SymmetricKey,
        nonce: [UInt8],
        authenticating associatedData: [UInt8]
    ) -> [UInt8]? {
        guard sealed.count >= tagSize, var state = makeContext(key: key, nonce: nonce, associatedData) else {
            return nil
        }
        let count = sealed.count - tagSize
        let plaintext = [UInt8](unsafeUninitializedCapacity: count) { buffer, written in
            guard let start = buffer.baseAddress else { return }
            sealed.withUnsafeBufferPointer { nettle_gcm_aes256_decrypt(&state, count, start, $0.baseAddress) }
            written = count
        }
        var tag = [UInt8](repeating: 0, count: tagSize)
        nettle_gcm_aes256_digest(&state, tagSize, &tag)
        return constantTimeEqual(tag, Array(sealed.suffix(tagSize))) ? plaintext : nil
    }

    private static func makeContext(key: SymmetricKey, nonce: [UInt8], _ associatedData: [UInt8]) -> gcm_aes256_ctx? {
        guard key.bytes.count == keySize, nonce.count == nonceSize else { return nil }
        var state = gcm_aes256_ctx()
        nettle_gcm_aes256_set_key(&state, key.bytes)
        nettle_gcm_aes256_set_iv(&state, nonce.count, nonce)
        nettle_gcm_aes256_update(&state, associatedData.count, associatedData)
        return state
    }
}
