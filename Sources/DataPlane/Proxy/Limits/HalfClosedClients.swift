import NIOConcurrencyHelpers
import NIOCore
import Routing

/// The clients that have closed their side of the connection during an exchange, oldest first.
///
/// TCP does not say whether such a client has left or still waits. So it is served, but gives way when the node or its
/// listener would otherwise reject someone. Shared by all event loops; a lock guards the links.
final class HalfClosedClients: @unchecked Sendable {
    final class Entry: @unchecked Sendable {
        fileprivate let list: HalfClosedClients
        fileprivate let eventLoop: any EventLoop
        /// The client until its exchange ends; confined to ``eventLoop``.
        fileprivate var client: ClientConnection?
        fileprivate var next: Entry?
        fileprivate var previous: Entry?

        fileprivate init(_ client: ClientConnection, in list: HalfClosedClients) {
            (self.list, self.eventLoop, self.client) = (list, client.worker.eventLoop, client)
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

    var isEmpty: Bool { self.lock.withLock { self.first == nil } }

    /// Lists an exchange's client with its node and its listener, unless it is listed already.
    static func add(_ exchange: Exchange) {
        let extras: ExchangeExtras = exchange.ensureExtras()
        guard extras.halfClosedEntries.isEmpty else { return }
        extras.halfClosedEntries = [
            exchange.worker.clients.capacity.halfClosedClients.append(exchange.connection),
            exchange.snapshot.settings.concurrencyLimits.halfClosedClients.append(exchange.connection),
        ]
    }

    /// Tells the oldest client's event loop to disconnect it, and returns false if there is none.
    ///
    /// The caller may take the client's slot at once, which exceeds the limit until that loop has run.
    func evictOldest() -> Bool {
        let oldest: Entry? = self.lock.withLock {
            guard let entry = self.first else { return nil }
            self.unlink(entry)
            return entry
        }
        guard let oldest else { return false }
        oldest.eventLoop.execute {
            guard let client = oldest.client else { return }
            client.abort(.clientGone)
            client.stream?.connection.closeNow()
        }
        return true
    }

    func evictAll() { while self.evictOldest() {} }

    private func append(_ client: ClientConnection) -> Entry {
        let entry: Entry = Entry(client, in: self)
        self.lock.withLock {
            entry.previous = self.last
            if let last = self.last { last.next = entry } else { self.first = entry }
            self.last = entry
        }
        return entry
    }

    private func unlink(_ entry: Entry) {
        let (previous, next): (Entry?, Entry?) = (entry.previous.take(), entry.next.take())
        previous?.next = next
        next?.previous = previous
        if self.first === entry { self.first = next }
        if self.last === entry { self.last = previous }
    }
}
