import ApusConfiguration
import Backends
import Balancing
import Base
import HTTPWire
import NIOCore
import Routing

/// Copies a route's requests to another pool without delaying or changing the originals.
final class MirrorFilter: HTTPFilter {
    private let settings: Route.Mirror

    init(_ settings: Route.Mirror) { self.settings = settings }

    func onRequest(_ request: RequestView, _ context: FilterContext) -> FilterResult {
        context.state(MirrorRequestBuilder.self).settings = self.settings
        return .next
    }
}

/// Builds the mirrored copy of a request while the original is forwarded.
private final class MirrorRequestBuilder: FilterState, RequestBodyObserver {
    var settings: Route.Mirror?
    /// The mirrored request being built.
    ///
    /// Its bytes count against the mirror pool's share of the request buffers.
    private var requestBuffer: MirrorRequestBuffer?

    override func onUpstreamRequest(_ head: inout ByteBuffer, original request: RequestView, _ context: FilterContext) {
        let worker = context.worker
        // Upgrades are not mirrored, since the mirrored tunnel would have no client.
        guard !context.isUpgrade, let mirror = self.settings,
            worker.random.nextIntBelow(1_000_000) < mirror.ratePerMillion
        else { return }
        let pool: PerLoopPoolState = context.pool(at: mirror.poolIndex)
        guard context.remainingContentLength ?? 0 <= UInt64(mirror.maxBodyBytes), pool.hasRoomForMirroring
        else {
            pool.metrics.droppedMirrorRequests &+= 1
            return
        }
        let hashKey: UInt64 =
            switch pool.settings.hashKeySource {
            case .none: BackendSelectionTable.noHashKey
            case let source: source.hashKey(for: request)
            }
        var copy = MirrorRequestBuffer(
            pool: pool,
            method: context.method,
            // Copy the bytes, because the request's buffer is recycled when the response starts.
            head: ByteBuffer(bytes: head.readableBytesView),
            maxBodySize: mirror.maxBodyBytes,
            hashKey: hashKey,
            clientAddress: request.client.address
        )
        copy.proxyHeader = pool.settings.proxyProtocolVersion.map {
            ByteBuffer(bytes: context.proxyHeader.serialized($0))
        }
        copy.usesConnectionAuth = request.parser.request.usesNTLMOrNegotiateAuth
        pool.countRequestData(copy.bufferedBytes)
        self.requestBuffer = copy
        context.observeRequestBody(with: self)
    }

    func upstreamHeadChanged(to head: ByteBuffer, _ context: FilterContext) {
        guard let previous = self.requestBuffer?.head else { return }
        self.requestBuffer?.head = ByteBuffer(bytes: head.readableBytesView)
        self.requestBuffer?.pool.countRequestData(head.readableBytes - previous.readableBytes)
    }

    func bodyForwarded(_ chunk: ByteBuffer, _ context: FilterContext) {
        guard var copy = self.requestBuffer.take() else { return }
        if copy.pool.hasRoomForMirroring, copy.appendIfWithinLimit(chunk) {
            self.requestBuffer = copy
            copy.pool.countRequestData(chunk.readableBytes)
        } else {
            copy.pool.countRequestData(-copy.bufferedBytes)
            copy.pool.metrics.droppedMirrorRequests &+= 1
        }
    }

    func requestEnded(_ context: FilterContext) {
        guard let copy = self.requestBuffer.take() else { return }
        copy.pool.ensureMirrorSender().send(copy, now: context.worker.now)
    }

    override func onComplete(_ completed: CompletedRequest, _ context: FilterContext) {
        self.settings = nil
        if let unsent = self.requestBuffer.take() {
            unsent.pool.countRequestData(-unsent.bufferedBytes)
        }
    }
}
