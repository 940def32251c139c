import Balancing

/// Buffers a UDP session's datagrams while the session waits for quota under a cluster-wide connection limit.
final class PendingDatagramQueue {
    /// The most bytes buffered per UDP session, which is about the default size of a socket's receive buffer.
    fileprivate static let maxBytes: Int = 256 << 10
    /// The bytes of memory that each buffered datagram takes beyond its payload.
    fileprivate static let overheadPerDatagram: Int = 64

    fileprivate var datagrams: ArraySlice<[UInt8]> = []
    fileprivate var byteCount: Int = 0
    fileprivate var quotaWaiter: QuotaWaiter?
    /// The pool whose share of the request buffers the datagrams use.
    fileprivate let pool: PerLoopPoolState

    fileprivate init(for pool: PerLoopPoolState) { self.pool = pool }

    func leavePoolQueue() { self.quotaWaiter.take()?.cancel() }

    /// Copies the datagrams that the kernel has coalesced into one payload.
    static func splitCoalescedDatagrams(_ payload: UnsafeRawBufferPointer, _ sizes: ReceivedDatagramSizes)
        -> [[UInt8]]
    {
        guard sizes.segmentSize > 0 else { return [Array(payload)] }
        return stride(from: 0, to: payload.count, by: sizes.segmentSize).map {
            Array(payload[$0...].prefix(sizes.segmentSize))
        }
    }
}

extension DatagramSession {
    /// Buffers datagrams until the cluster grants the UDP session connection quota or reports that the pool is full.
    func queueAwaitingConnectionQuota(_ datagrams: [[UInt8]], now: UInt64) {
        let held: PendingDatagramQueue = self.pendingDatagrams ?? PendingDatagramQueue(for: self.pool)
        self.pendingDatagrams = held
        let size: Int = datagrams.reduce(0) { $0 + $1.count + PendingDatagramQueue.overheadPerDatagram }
        if held.byteCount + size <= PendingDatagramQueue.maxBytes, held.pool.hasRoomForRequestData {
            held.datagrams += datagrams
            held.byteCount += size
            held.pool.countRequestData(size)
        } else {
            self.listener.countDroppedDatagrams(datagrams.count, .noBackend)
        }
        guard held.quotaWaiter == nil else { return }
        let preferred: PerLoopBackendState? = self.stickySession?.stickyBackend
        held.quotaWaiter = QuotaWaiter(in: self.pool, tried: self.triedBackends, preferred: preferred, now: now) {
            self.trySendPendingDatagrams()
        } onFailure: {
            self.end(.backendsFull, now: self.listener.worker.now)
        }
        if held.quotaWaiter == nil { self.end(.backendsFull, now: now) }
    }

    /// Stops waiting for cluster connection quota, and counts the unsent datagrams as dropped.
    func discardPendingDatagrams() {
        guard let held = self.pendingDatagrams.take() else { return }
        held.leavePoolQueue()
        held.pool.countRequestData(-held.byteCount)
        if !held.datagrams.isEmpty { self.listener.countDroppedDatagrams(held.datagrams.count, .noBackend) }
    }

    /// Sends the buffered datagrams to a backend.
    ///
    /// Returns false if the UDP session must keep waiting for quota under a cluster-wide connection limit.
    private func trySendPendingDatagrams() -> Bool {
        let now: UInt64 = self.listener.worker.now
        while let datagram = self.pendingDatagrams?.datagrams.first {
            switch self.sendWithFailover(datagram, now: now) {
            case .awaitingGrant:
                let pool: PerLoopPoolState = self.pool.current
                let triedBefore: TriedBackends? = self.pendingDatagrams?.quotaWaiter?.triedBackends
                guard triedBefore?.indices(in: pool) != self.triedBackends.indices(in: pool) else {
                    return false
                }
                // A backend refused the datagram. Re-enter the pool's queue, so that the session waits for quota under
                // another backend's cluster-wide connection limit.
                self.pendingDatagrams?.leavePoolQueue()
                self.queueAwaitingConnectionQuota([], now: now)
                return true
            case .sent(let code): if code != 0 { self.listener.countDroppedDatagrams(1, .backendSendFailed) }
            case .undeliverable(let reason):
                self.end(reason, now: now)
                return true
            }
            self.pendingDatagrams?.datagrams.removeFirst()
        }
        self.discardPendingDatagrams()
        if self.stateTracker.hasAllExpectedResponses { self.end(.answered, now: now) }
        return true
    }
}
