package import HTTPWire

extension ContentCoding {
    /// The highest gzip level that uses the ISA-L compression library instead of zlib.
    ///
    /// At these levels zlib takes three times as long for 1 % smaller output.
    private static let maxLevelForFastGzip = 2

    /// Creates an encoder for this coding.
    ///
    /// - Parameters:
    ///   - level: From 1 (fastest) to 9 (smallest).
    ///   - usesLowMemory: Minimizes memory, for many long-lived, low-traffic streams.
    /// - Returns: Nil if out of memory.
    package func makeEncoder(level: Int, usesLowMemory: Bool) -> (any BodyEncoder)? {
        switch self {
        case .gzip where level <= Self.maxLevelForFastGzip && !usesLowMemory: FastGzipEncoder()
        case .gzip: GzipEncoder(level: level, usesLowMemory: usesLowMemory)
        case .zstd: ZstdEncoder(level: level, usesLowMemory: usesLowMemory)
        }
    }
}
