import HTTPWire

/// A request's method, host and path, stored inline without allocation and truncated if long.
struct FixedSizeRequestSummary {
    private static let maxLengths = (method: 16, host: 80, all: 256)

    private var bytes: (SIMD64<UInt8>, SIMD64<UInt8>, SIMD64<UInt8>, SIMD64<UInt8>) = (.zero, .zero, .zero, .zero)
    /// The offsets in `bytes` at which the host begins, the path begins and the path ends.
    private var hostOffset = 0
    private var pathOffset = 0
    private var endOffset = 0

    /// Whether the end of the path may be missing.
    var isTruncated: Bool { self.endOffset == Self.maxLengths.all }

    /// Clears the stored method, host and path when a request is invalid.
    mutating func clear() { (self.hostOffset, self.pathOffset, self.endOffset) = (0, 0, 0) }

    @inline(__always)
    mutating func store(_ head: RequestHead, _ headBytes: UnsafeRawBufferPointer) {
        let host = min(head.methodName.count, Self.maxLengths.method)
        let path = host + min(head.host.count, Self.maxLengths.host)
        let end = min(path + head.path.count, Self.maxLengths.all)
        withUnsafeMutableBytes(of: &self.bytes) { own in
            guard let target = own.baseAddress, let source = headBytes.baseAddress else { return }
            target.copyMemory(from: source + head.methodName.offset, byteCount: host)
            (target + host).copyMemory(from: source + head.host.offset, byteCount: path - host)
            (target + path).copyMemory(from: source + head.path.offset, byteCount: end - path)
        }
        (self.hostOffset, self.pathOffset, self.endOffset) = (host, path, end)
    }

    /// Calls `body` with the method, the concatenated host and path, and the host's length.
    ///
    /// It is mutating to avoid copying the bytes.
    @inline(__always)
    mutating func withMethodAndHostPath<Result>(_ body: (UnsafeRawBufferPointer, UnsafeRawBufferPointer, Int) -> Result)
        -> Result
    {
        let (host, path, end) = (self.hostOffset, self.pathOffset, self.endOffset)
        return withUnsafeBytes(of: &self.bytes) { own in
            body(
                UnsafeRawBufferPointer(rebasing: own[..<host]),
                UnsafeRawBufferPointer(rebasing: own[host..<end]),
                path - host
            )
        }
    }
}
