import Base
import HTTPWire
import NIOCore

/// A copy of a request, built while the request itself is forwarded.
struct MirrorRequestBuffer {
    let pool: PerLoopPoolState
    let method: HTTPWire.Method
    /// The rewritten request head, as sent to the backend.
    var head: ByteBuffer
    /// The size in bytes of the largest request body that is mirrored.
    let maxBodySize: Int
    /// The request's hash, used if the mirror pool has a hash-based load balancing algorithm.
    let hashKey: UInt64
    let clientAddress: IPAddress?
    /// The PROXY header that names the original client, if the pool needs one.
    var proxyHeader: ByteBuffer?
    /// Whether the request uses connection-based authentication, such as NTLM.
    var usesConnectionAuth = false
    /// The body so far, with its framing.
    private(set) var body = ByteBuffer()

    init(
        pool: PerLoopPoolState,
        method: HTTPWire.Method,
        head: ByteBuffer,
        maxBodySize: Int,
        hashKey: UInt64,
        clientAddress: IPAddress?
    ) {
        self.pool = pool
        self.method = method
        self.head = head
        self.maxBodySize = maxBodySize
        self.hashKey = hashKey
        self.clientAddress = clientAddress
    }

    var bufferedBytes: Int { self.head.readableBytes + self.body.readableBytes }

    /// Appends a body chunk, or returns false if that would exceed the limit.
    mutating func appendIfWithinLimit(_ chunk: ByteBuffer) -> Bool {
        guard self.body.readableBytes + chunk.readableBytes <= self.maxBodySize else { return false }
        self.body.writeImmutableBuffer(chunk)
        return true
    }
}
