import Backends

/// Counts an exchange's buffered request data against the node's budget.
extension Exchange {
    /// The body bytes that any request may buffer, so that large uploads cannot change how small ones are handled.
    static let guaranteedBodyBytes: Int = 64 << 10

    private var requestBufferShare: BufferBudget.Share {
        self.pool?.shared.requestBuffers ?? self.worker.requestBufferUsage.unrouted
    }

    /// Whether a request that holds `bodyBytes` may go on buffering; `isOptional` means that it can do without.
    func mayBuffer(bodyBytes: Int, isOptional: Bool = false) -> Bool {
        guard bodyBytes > Self.guaranteedBodyBytes else { return true }
        let (budget, share): (BufferBudget, BufferBudget.Share) = (
            self.worker.requestBufferUsage, self.requestBufferShare
        )
        return isOptional ? budget.hasOptionalRoom(for: share) : budget.hasRoom(for: share)
    }

    /// Updates the budget after the buffered data or the request's pool has changed.
    func updateRequestBufferCharge() {
        guard let extras = self.extras else { return }
        let (budget, bytes): (BufferBudget, Int) = (self.worker.requestBufferUsage, extras.bufferedBytes)
        if let old = extras.requestBufferCharge.take() { budget.add(-old.bytes, to: old.share) }
        guard bytes > 0 else { return }
        if bytes >= StalledTransfer.minBytes { self.worker.memoryGuard?.watch(from: self.worker) }
        budget.add(bytes, to: self.requestBufferShare)
        extras.requestBufferCharge = (self.requestBufferShare, bytes)
    }

    /// Stops counting a buffered body once the backend has accepted it.
    func bufferedBodyWasSent() {
        guard let extras = self.extras, extras.unsentBodyBytes > 0 else { return }
        extras.unsentBodyBytes = 0
        self.updateRequestBufferCharge()
    }
}

/// Counts mirrored requests and queued datagrams against the same budget.
extension PerLoopPoolState {
    var hasRoomForRequestData: Bool { self.worker.requestBufferUsage.hasRoom(for: self.shared.requestBuffers) }

    var hasRoomForMirroring: Bool { self.worker.requestBufferUsage.hasOptionalRoom(for: self.shared.requestBuffers) }

    /// Counts bytes, or releases them if `bytes` is negative.
    func countRequestData(_ bytes: Int) { self.worker.requestBufferUsage.add(bytes, to: self.shared.requestBuffers) }
}
