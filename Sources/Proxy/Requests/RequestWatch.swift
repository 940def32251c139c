import Backends
import Base
import HTTPWire
import Routing
package import Statistics
import Synchronization

/// Collects the requests that match a filter from all event loops, sampling them if there are too many.
package final class RequestWatch: Sendable {
    private let filter: RequestFilter
    private let path: [UInt8]
    private let network: IPNetwork?
    private let matchCount = Atomic(0)
    private let sample = Mutex<[RequestRecord]>([])

    package init(_ filter: RequestFilter) {
        self.filter = filter
        self.path = Array((filter.path ?? "").utf8)
        self.network = filter.client.flatMap { IPNetwork($0) }
    }

    /// Returns the requests matched since the last call.
    package func takeSample() -> RequestSample {
        var taken = RequestSample()
        self.sample.withLock { swap(&taken.requests, &$0) }
        taken.matched = max(taken.requests.count, self.matchCount.exchange(0, ordering: .relaxed))
        return taken
    }

    func recordIfMatching(_ exchange: Exchange, _ reason: LocalResponseReason?, now: UInt64) {
        let microseconds = (now &- exchange.record.startedAt) / 1_000
        guard microseconds >= self.filter.microseconds, self.matches(exchange) else { return }
        // Reservoir sampling: every matching request is equally likely to be kept.
        let count = self.matchCount.add(1, ordering: .relaxed).newValue
        let place = count <= RequestSample.maxSize ? 0 : Int(exchange.worker.random.next() % UInt64(count))
        guard place < RequestSample.maxSize else { return }
        let record = RequestRecord(exchange, reason, microseconds: microseconds)
        // The lock is held only to store the prebuilt record, so it barely blocks the event loop.
        self.sample.withLock { if $0.count < RequestSample.maxSize { $0.append(record) } else { $0[place] = record } }
    }

    private func matches(_ exchange: Exchange) -> Bool {
        let status = exchange.record.status
        guard status >= self.filter.lowestStatus, status <= self.filter.highestStatus else { return false }
        if let pool = self.filter.pool, exchange.pool?.settings.name != pool { return false }
        if let network = self.network, exchange.connection.client.address.map(network.contains) != true { return false }
        return self.path.isEmpty
            || exchange.requestLine.withParts { _, place, host in place[host...].starts(with: self.path) }
    }
}

extension RequestRecord {
    fileprivate init(_ exchange: Exchange, _ reason: LocalResponseReason?, microseconds: UInt64) {
        self.init()
        (self.time, self.microseconds) = (WallClock.milliseconds, microseconds)
        (self.listener, self.client) = (exchange.connection.listener.name, exchange.connection.clientAddress)
        (self.method, self.host, self.path) = exchange.requestLine.withParts { method, place, host in
            (
                String(decoding: method, as: UTF8.self), String(decoding: place[..<host], as: UTF8.self),
                String(decoding: place[host...], as: UTF8.self)
            )
        }
        (self.status, self.bytes) = (exchange.record.status, exchange.record.bytesOut)
        (self.pool, self.backend) = (exchange.pool?.settings.name, exchange.backend?.shared.name)
        self.reason = reason.map { "\($0.name)" }
    }
}
