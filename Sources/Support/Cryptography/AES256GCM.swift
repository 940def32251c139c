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
        var sealed: [UInt8] = Array(repeating: 0, count: plaintext.count + tagSize)
        sealed.withUnsafeMutableBufferPointer { buffer in
            nettle_gcm_aes256_encrypt(&state, plaintext.count, buffer.baseAddress, plaintext)
            nettle_gcm_aes256_digest(&state, tagSize, buffer.baseAddress?.advanced(by: plaintext.count))
        }
        return sealed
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
        // The expected tag follows the plaintext, as the received one follows the ciphertext.
        var output: [UInt8] = Array(repeating: 0, count: sealed.count)
        let isAuthentic: Bool = sealed.withUnsafeBufferPointer { sealed in
            output.withUnsafeMutableBufferPointer { output in
                guard let source = sealed.baseAddress, let target = output.baseAddress else { return false }
                nettle_gcm_aes256_decrypt(&state, count, target, source)
                nettle_gcm_aes256_digest(&state, tagSize, target + count)
                return nettle_memeql_sec(source + count, target + count, tagSize) != 0
            }
        }
        output.removeLast(tagSize)
        return isAuthentic ? output : nil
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
