import HTTPWire
import NIOConcurrencyHelpers
import NIOCore
import Routing

/// The clients that have closed their side of the connection during an exchange, oldest first.
///
/// TCP does not say whether such a client has left or still waits. So it is served, but gives way when the node, its
/// listener or a `client_limit` would otherwise reject someone. Shared by all event loops; a lock guards the links.
final class HalfClosedClients: @unchecked Sendable {
    final class Entry: @unchecked Sendable {
        fileprivate let list: HalfClosedClients
        fileprivate let eventLoop: any EventLoop
        /// The client until its exchange ends; confined to ``eventLoop``.
        fileprivate var client: ClientConnection?
        fileprivate var next: Entry?
        fileprivate var previous: Entry?
        /// The client hashes of the `client_limit` slots that the exchange gives up on demand.
        fileprivate var clientHashes: [UInt64] = []

        fileprivate init(_ client: ClientConnection, in list: HalfClosedClients) {
            (self.list, self.eventLoop, self.client) = (list, client.worker.eventLoop, client)
        }

        fileprivate func disconnect() {
            guard let client = self.client else { return }
            // In the background, an unsafe request would keep the slot that another request has taken.
            if let exchange = client.exchange, !exchange.method.isSafe {
                exchange.extras?.responseObserver.take()?.onEnd(.clientGone, FilterContext(exchange))
            }
            client.abort(.clientGone)
            guard let stream = client.stream else { return }
            stream.connection.closeNow()
            for other in stream.clientInfo.detachedStreams { other.abort(.clientGone) }
        }

        /// Checks every second whether the listener is full, and disconnects the client if so.
        ///
        /// A full listener leaves new clients in the kernel's queue, where they cannot evict anyone.
        fileprivate func watch(_ limiter: ListenerConnectionLimiter) {
            guard self.client != nil, limiter.hasLimit else { return }
            self.eventLoop.scheduleTask(in: .seconds(1)) {
                if limiter.remainingConnections == 0 { self.disconnect() } else { self.watch(limiter) }
            }
        }

        /// Removes the entry when its exchange ends.
        func remove() {
            self.client = nil
            self.list.lock.withLock { self.list.unlink(self) }
        }
    }

    private let lock: NIOLock = NIOLock()
    private var first: Entry?
    private var last: Entry?
    private var entriesByClient: [UInt64: [ObjectIdentifier: Entry]] = [:]

    var isEmpty: Bool { self.lock.withLock { self.first == nil } }

    /// Lists an exchange's client with its node and its listener, unless it is listed already.
    static func add(_ exchange: Exchange) {
        let extras: ExchangeExtras = exchange.ensureExtras()
        guard extras.halfClosedEntries.isEmpty else { return }
        let limits: ListenerConcurrencyLimits = exchange.snapshot.settings.concurrencyLimits
        let entry: Entry = limits.halfClosedClients.append(exchange.connection)
        entry.watch(limits.connectionLimiter)
        // A client's next request must not cancel one that changes something.
        let hashes: [UInt64] =
            exchange.method.isSafe ? exchange.filterStates.activeStates.flatMap(\.clientLimitHashes) : []
        extras.halfClosedEntries = [
            entry, exchange.worker.clients.capacity.halfClosedClients.append(exchange.connection, holding: hashes),
        ]
    }

    /// Tells the oldest client's event loop to disconnect it, and returns false if there is none.
    ///
    /// The caller may take the client's slot at once, which exceeds the limit until that loop has run.
    func evictOldest() -> Bool { self.evict { self.first } }

    /// Disconnects one client that holds a `client_limit` slot with this hash, if there is one.
    func evictOne(holding clientHash: UInt64) { _ = self.evict { self.entriesByClient[clientHash]?.values.first } }

    private func evict(_ choose: () -> Entry?) -> Bool {
        let chosen: Entry? = self.lock.withLock {
            guard let entry = choose() else { return nil }
            self.unlink(entry)
            return entry
        }
        guard let chosen else { return false }
        chosen.eventLoop.execute { chosen.disconnect() }
        return true
    }

    func evictAll() { while self.evictOldest() {} }

    private func append(_ client: ClientConnection, holding clientHashes: [UInt64] = []) -> Entry {
        let entry: Entry = Entry(client, in: self)
        self.lock.withLock {
            entry.clientHashes = clientHashes
            for hash in clientHashes { self.entriesByClient[hash, default: [:]][ObjectIdentifier(entry)] = entry }
            entry.previous = self.last
            if let last = self.last { last.next = entry } else { self.first = entry }
            self.last = entry
        }
        return entry
    }

    private func unlink(_ entry: Entry) {
        while let hash = entry.clientHashes.popLast() {
            self.entriesByClient[hash]?[ObjectIdentifier(entry)] = nil
            if self.entriesByClient[hash]?.isEmpty == true { self.entriesByClient[hash] = nil }
        }
        let (previous, next): (Entry?, Entry?) = (entry.previous.take(), entry.next.take())
        previous?.next = next
        next?.previous = previous
        if self.first === entry { self.first = next }
        if self.last === entry { self.last = previous }
    }
}
