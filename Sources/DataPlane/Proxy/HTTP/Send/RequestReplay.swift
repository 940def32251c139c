import Backends
import NIOCore

/// Keeps the part of a request body that was sent, so that the request can be sent again.
///
/// A body that arrives as one chunk is kept without copying, for any retry. An HTTP/2 backend can refuse a request
/// unprocessed (RFC 9113 section 8.7), so for that retry alone, further chunks are copied into ``OptionalMemory``.
enum RequestReplay {
    /// The largest copy: a body of 64 KiB, and an allowance for its chunked framing.
    static let maxBytes: Int = (64 + 4) << 10
    /// A copy up to this size costs no more than the request's head, and is not counted.
    private static let maxUncountedBytes: Int = 2 << 10

    /// Keeps a chunk that is being sent to the backend, or gives up the whole body.
    static func keep(_ chunk: ByteBuffer, of exchange: Exchange) {
        guard exchange.stateMachine.isReplayableIfRefused, exchange.stateMachine.response == .pending else { return }
        let isHTTP2: Bool = exchange.pool?.http2Pool != nil
        if exchange.replayBody == nil, exchange.stateMachine.isTreatedAsIdempotent || isHTTP2 {
            exchange.replayBody = chunk
        } else if exchange.upstream?.relayed?.mayRefuseRequest == true {
            exchange.replayBody.setOrWriteImmutableBuffer(chunk)
        } else if !isHTTP2 || !self.copy(chunk, of: exchange) {
            self.discard(of: exchange)
        }
    }

    /// Discards copies on a worker's event loop until the rest fit the node's memory.
    static func reclaim(on worker: Worker) {
        for client in worker.clients.connections(where: { $0.exchange?.extras?.replayCharge != nil }) {
            guard worker.replayBufferUsage.exceedsGrant else { return }
            // Between two attempts, the copy is all that is left of the body.
            guard let exchange = client.exchange, case .attached = exchange.stateMachine.upstream,
                exchange.upstream?.relayed?.mayRefuseRequest != true
            else { continue }
            self.discard(of: exchange)
        }
    }

    /// Appends a chunk to the copy, and returns false if there is no room for it.
    private static func copy(_ chunk: ByteBuffer, of exchange: Exchange) -> Bool {
        guard let pool = exchange.pool, var body = exchange.replayBody.take() else { return false }
        let size: Int = body.readableBytes + chunk.readableBytes
        guard size <= self.maxBytes else { return false }
        // The first chunk is a slice, which would retain a whole receive buffer.
        if exchange.stateMachine.isReplayable || chunk.readableBytes > body.writableBytes {
            let (budget, share): (BufferBudget, BufferBudget.Share) = (
                exchange.worker.replayBufferUsage, pool.shared.replayBuffers
            )
            let isCounted: Bool = size > self.maxUncountedBytes
            guard !isCounted || budget.hasOptionalRoom(for: share) else { return false }
            var larger: ByteBuffer = ByteBufferAllocator().buffer(capacity: size)
            larger.writeImmutableBuffer(body)
            body = larger
            if isCounted {
                let extras: ExchangeExtras = exchange.ensureExtras()
                extras.releaseReplayCharge(on: exchange.worker)
                extras.replayCharge = (share, body.capacity)
                budget.add(body.capacity, to: share)
            }
        }
        body.writeImmutableBuffer(chunk)
        exchange.replayBody = body
        exchange.stateMachine.limitReplayToRefusals()
        return true
    }

    private static func discard(of exchange: Exchange) {
        exchange.replayBody = nil
        exchange.extras?.releaseReplayCharge(on: exchange.worker)
        exchange.stateMachine.markBodyNotReplayable()
    }
}
