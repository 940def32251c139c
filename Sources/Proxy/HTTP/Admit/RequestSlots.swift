import Backends
import Routing

/// The concurrency limit slots that a request holds until it ends.
///
/// They are acquired in the "admit" phase; a retry may add one.
struct RequestSlots {
    private var limits: [SlotCounter] = []
    private var client: ClientConnectionSlot?
    /// Slots in further per-client limits.
    ///
    /// The first is stored inline to avoid an allocation.
    private var moreClients: [ClientConnectionSlot] = []

    var isEmpty: Bool { self.limits.isEmpty && self.client == nil }

    /// Acquires a slot in a limit; false when there is none.
    mutating func acquire(from slots: SlotCounter) -> Bool {
        guard slots.acquire() else { return false }
        self.limits.append(slots)
        return true
    }

    /// Adds a slot in a per-client limit.
    mutating func add(_ connection: ClientConnectionSlot) {
        if self.client == nil { self.client = connection } else { self.moreClients.append(connection) }
    }

    /// Merges in other slots.
    mutating func add(_ others: RequestSlots) {
        if self.limits.isEmpty { self.limits = others.limits } else { self.limits += others.limits }
        if let client = others.client { self.add(client) }
        for client in others.moreClients { self.add(client) }
    }

    /// Whether the request holds a slot in this limit.
    func contains(_ slots: SlotCounter) -> Bool { self.limits.contains { $0 === slots } }

    /// Releases the slot in a limit, if there is one.
    mutating func release(_ slots: SlotCounter) {
        guard let index = self.limits.firstIndex(where: { $0 === slots }) else { return }
        self.limits.remove(at: index).release()
    }

    func releaseAll() {
        for slots in self.limits { slots.release() }
        self.client?.release()
        for client in self.moreClients { client.release() }
    }
}
