import CNettle

/// MD5 (RFC 1321), for existing password hashes; it is not secure any more.
package enum MD5 {
    package static let byteCount = 16

    package static func hash(_ bytes: [UInt8]) -> [UInt8] {
        var state = md5_ctx()
        nettle_md5_init(&state)
        nettle_md5_update(&state, bytes.count, bytes)
        var digest = [UInt8](repeating: 0, count: byteCount)
        nettle_md5_digest(&state, byteCount, &digest)
        return digest
    }
}
