/// A round-robin queue in which a client with a lot of work delays only itself.
package struct FairQueue<Client: Hashable, Work> {
    /// The maximum number of queued entries per client.
    private let maxEntriesPerClient: Int
    private var workByClient: [Client: [Work]] = [:]
    /// The clients that have queued work, in the order in which they will be served.
    private var clientOrder: [Client] = []

    /// Creates a queue that holds up to `maxEntriesPerClient` entries per client.
    package init(maxEntriesPerClient: Int) {
        self.maxEntriesPerClient = maxEntriesPerClient
    }

    /// Enqueues work.
    ///
    /// Returns false if the client has reached its limit.
    package mutating func tryEnqueue(_ work: Work, for client: Client) -> Bool {
        let count = workByClient[client]?.count ?? 0
        guard count < maxEntriesPerClient else { return false }
        if count == 0 { clientOrder.append(client) }
        workByClient[client, default: []].append(work)
        return true
    }

    /// Takes the next client's oldest work; nil when the queue is empty.
    package mutating func dequeue() -> Work? {
        guard !clientOrder.isEmpty else { return nil }
        let client = clientOrder.removeFirst()
        guard var items = workByClient.removeValue(forKey: client) else { return nil }
        let work = items.removeFirst()
        if !items.isEmpty {
            workByClient[client] = items
            clientOrder.append(client)
        }
        return work
    }
}

extension FairQueue: Sendable where Client: Sendable, Work: Sendable {}
