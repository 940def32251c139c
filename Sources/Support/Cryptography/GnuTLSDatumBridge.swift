import CGnuTLS

/// Passes byte arrays to and from GnuTLS.
enum GnuTLSDatumBridge {
    /// Calls a closure with a read-only datum for the bytes.
    static func withDatum<Result>(_ bytes: ArraySlice<UInt8>, _ use: (UnsafePointer<gnutls_datum_t>) -> Result)
        -> Result
    {
        bytes.withUnsafeBufferPointer { buffer in
            var datum = gnutls_datum_t(
                data: UnsafeMutablePointer(mutating: buffer.baseAddress),
                size: UInt32(clamping: buffer.count)
            )
            return use(&datum)
        }
    }

    static func withDatum<Result>(_ bytes: [UInt8], _ use: (UnsafePointer<gnutls_datum_t>) -> Result) -> Result {
        self.withDatum(bytes[...], use)
    }

    /// Copies and frees a datum that GnuTLS allocates; nil on failure.
    static func copyAndFreeDatum(allocatedBy allocate: (UnsafeMutablePointer<gnutls_datum_t>) -> CInt) -> [UInt8]? {
        var datum = gnutls_datum_t()
        guard allocate(&datum) == GNUTLS_E_SUCCESS else { return nil }
        defer { apus_gnutls_release(datum) }
        return Array(UnsafeBufferPointer(start: datum.data, count: Int(datum.size)))
    }

    /// Returns the bytes that GnuTLS writes into a buffer; nil on failure.
    static func readOutputBuffer(
        maxBytes: Int = 1_024,
        filledBy write: (UnsafeMutableRawPointer?, UnsafeMutablePointer<Int>) -> CInt
    )
        -> [UInt8]?
    {
        var buffer = [UInt8](repeating: 0, count: maxBytes)
        var size = maxBytes
        let result = buffer.withUnsafeMutableBytes { write($0.baseAddress, &size) }
        return result >= 0 ? Array(buffer.prefix(size)) : nil
    }
}
