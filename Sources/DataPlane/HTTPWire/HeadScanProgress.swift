/// Tracks how much of an incomplete head has been scanned, so that byte-by-byte input takes linear time.
///
/// The first call always triggers a parse, to catch early errors. After that, only an empty line, a bare LF or the size
/// limit does.
package struct HeadScanProgress: Sendable {
    private var scannedByteCount = 0

    package init() {}

    /// Whether parsing `bytes`, the whole head so far, could return anything but `.incomplete`.
    package mutating func mayBeComplete(_ bytes: UnsafeRawBufferPointer, limits: HeadLimits) -> Bool {
        guard let base = bytes.baseAddress, bytes.count > scannedByteCount else { return false }
        let start = scannedByteCount
        scannedByteCount = bytes.count
        guard start > 0, bytes.count < limits.headerSize else { return true }
        for offset in start..<bytes.count where base[octet: offset] == Octet.lineFeed {
            guard base[octet: offset - 1] == Octet.carriageReturn else { return true }
            if offset >= 2, base[octet: offset - 2] == Octet.lineFeed { return true }
        }
        return false
    }

    /// Resets the state for the next head.
    package mutating func reset() { scannedByteCount = 0 }
}
