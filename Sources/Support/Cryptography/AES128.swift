import CNettle

/// AES-128 encryption of a single 16-byte block (FIPS 197).
///
/// Equal plaintexts give equal ciphertexts, so use it only for values that never repeat.
package struct AES128: Sendable {
    /// The key and block size in bytes.
    package static let keyAndBlockSize = 16

    private var encryptionContext = aes128_ctx()
    private var decryptionContext = aes128_ctx()

    package init(key: SymmetricKey) {
        precondition(key.bytes.count == Self.keyAndBlockSize, "an AES-128 key must be 16 bytes")
        nettle_aes128_set_encrypt_key(&encryptionContext, key.bytes)
        nettle_aes128_set_decrypt_key(&decryptionContext, key.bytes)
    }

    package func encrypt(_ block: [UInt8]) -> [UInt8] {
        Self.apply(nettle_aes128_encrypt, encryptionContext, to: block)
    }

    /// Returns half of the ciphertext of a zero-padded word, without allocating.
    ///
    /// Even with the key, only a search can recover the word.
    package func truncatedEncryption(of word: UInt64) -> UInt64 {
        var block: (UInt64, UInt64) = (word.littleEndian, 0)
        withUnsafePointer(to: encryptionContext) { context in
            withUnsafeMutableBytes(of: &block) { bytes in
                let start: UnsafeMutablePointer<UInt8>? = bytes.baseAddress?.assumingMemoryBound(to: UInt8.self)
                nettle_aes128_encrypt(context, Self.keyAndBlockSize, start, start)
            }
        }
        return UInt64(littleEndian: block.0)
    }

    package func decrypt(_ block: [UInt8]) -> [UInt8] {
        Self.apply(nettle_aes128_decrypt, decryptionContext, to: block)
    }

    private static func apply(
        _ cipher: (UnsafePointer<aes128_ctx>?, Int, UnsafeMutablePointer<UInt8>?, UnsafePointer<UInt8>?) -> Void,
        _ state: aes128_ctx,
        to block: [UInt8]
    ) -> [UInt8] {
        precondition(block.count == keyAndBlockSize, "an AES block must be 16 bytes")
        var (state, result) = (state, block)
        cipher(&state, keyAndBlockSize, &result, block)
        return result
    }
}
