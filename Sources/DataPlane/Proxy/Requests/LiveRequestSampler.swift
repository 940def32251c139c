import Backends
import Base
import HTTPWire
import Routing
package import Statistics
import Synchronization

/// Collects the requests that match a filter from all event loops, sampling them if there are too many.
package final class LiveRequestSampler: Sendable {
    private let filter: RequestTailFilter
    private let pathFilter: [UInt8]
    private let clientNetworkFilter: IPNetwork?
    private let matchCount = Atomic(0)
    private let sampledRequests = Mutex<[RequestRecord]>([])

    package init(_ filter: RequestTailFilter) {
        self.filter = filter
        self.pathFilter = Array((filter.pathPrefix ?? "").utf8)
        self.clientNetworkFilter = filter.client.flatMap { IPNetwork($0) }
    }

    /// Returns the requests matched since the last call.
    package func takeSample() -> SampledRequestBatch {
        var taken = SampledRequestBatch()
        self.sampledRequests.withLock { swap(&taken.requests, &$0) }
        taken.matchedCount = max(taken.requests.count, self.matchCount.exchange(0, ordering: .relaxed))
        return taken
    }

    func recordIfMatching(_ exchange: Exchange, _ reason: LocalResponseReason?, now: UInt64) {
        let microseconds = (now &- exchange.stats.startedAt) / 1_000
        guard microseconds >= self.filter.minDurationMicroseconds, self.matches(exchange) else { return }
        // Reservoir sampling: every matching request is equally likely to be kept.
        let count = self.matchCount.add(1, ordering: .relaxed).newValue
        let slot =
            count <= SampledRequestBatch.maxRequestCount ? 0 : Int(exchange.worker.random.next() % UInt64(count))
        guard slot < SampledRequestBatch.maxRequestCount else { return }
        let record = RequestRecord(exchange, reason, microseconds: microseconds)
        // The lock is held only to store the prebuilt record, so it barely blocks the event loop.
        self.sampledRequests.withLock {
            if $0.count < SampledRequestBatch.maxRequestCount { $0.append(record) } else { $0[slot] = record }
        }
    }

    private func matches(_ exchange: Exchange) -> Bool {
        let status = exchange.stats.status
        guard status >= self.filter.lowestStatus, status <= self.filter.highestStatus else { return false }
        if let pool = self.filter.pool, exchange.pool?.settings.name != pool { return false }
        if let network = self.clientNetworkFilter, exchange.connection.client.address.map(network.contains) != true {
            return false
        }
        return self.pathFilter.isEmpty
            || exchange.requestSummary.withMethodAndHostPath { _, hostAndPath, host in
                hostAndPath[host...].starts(with: self.pathFilter)
            }
    }
}

extension RequestRecord {
    fileprivate init(_ exchange: Exchange, _ reason: LocalResponseReason?, microseconds: UInt64) {
        self.init()
        (self.endUnixMilliseconds, self.durationMicroseconds) = (WallClock.unixMilliseconds, microseconds)
        (self.listener, self.client) = (exchange.connection.listener.name, exchange.connection.clientAddressString)
        let isTruncated: Bool = exchange.requestSummary.isTruncated
        (self.method, self.host, self.path) = exchange.requestSummary.withMethodAndHostPath {
            method,
            hostAndPath,
            host in
            (
                String(decoding: method, as: UTF8.self), String(decoding: hostAndPath[..<host], as: UTF8.self),
                URLRedactor().redacted(UnsafeRawBufferPointer(rebasing: hostAndPath[host...]), isTruncated: isTruncated)
            )
        }
        (self.status, self.responseBytes) = (exchange.stats.status, exchange.stats.bytesOut)
        (self.pool, self.backend) = (exchange.pool?.settings.name, exchange.backend?.shared.name)
        self.reason = reason.map { "\($0.name)" }
    }
}
