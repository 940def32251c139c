import Base
import HTTPWire
import NIOCore

/// A copy of a request, built while the request itself is forwarded.
struct MirrorCopy {
    let pool: LoopPool
    let method: HTTPWire.Method
    /// The head as the backend gets it.
    private(set) var head: ByteBuffer
    /// Bytes of the body at most.
    let limit: Int
    /// The hash key, for pools that choose backends by one.
    let key: UInt64
    let client: IPAddress?
    /// The PROXY header that tells the pool's backends whose request it is; nil for none.
    var announcement: ByteBuffer?
    /// Whether it has a login that counts for its whole connection.
    var logsInConnection = false
    /// The body so far, with its framing.
    private(set) var body = ByteBuffer()

    init(pool: LoopPool, method: HTTPWire.Method, head: ByteBuffer, limit: Int, key: UInt64, client: IPAddress?) {
        self.pool = pool
        self.method = method
        self.head = head
        self.limit = limit
        self.key = key
        self.client = client
    }

    /// Memory that this holds, in bytes.
    var heldBytes: Int { self.head.readableBytes + self.body.readableBytes }

    /// Replaces the head before the body begins.
    mutating func changeHead(_ change: (ByteBuffer) -> ByteBuffer) { self.head = change(self.head) }

    /// Appends a piece of the body; false when it becomes too long.
    mutating func append(_ piece: ByteBuffer) -> Bool {
        guard self.body.readableBytes + piece.readableBytes <= self.limit else { return false }
        self.body.writeImmutableBuffer(piece)
        return true
    }
}
