import Balancing
import Base
import ClientLimits
import HTTPWire
import NIOConcurrencyHelpers
import NIOCore
import Routing
package import Statistics

/// Records one event loop's finished requests for `apus tail` and for the lists of top clients, paths and failures.
///
/// Confined to its event loop.
final class FinishedRequestRecorder {
    /// The longest host and path in a key, which leaves room for a status.
    private static let maxURLLength: Int = HeavyHitterTable.maxKeyLength - 2

    var liveSamplers: [LiveRequestSampler] = []
    private var requestCount = 0
    private var topClients = HeavyHitterTable()
    private var topFailingClients = HeavyHitterTable()
    private var topPaths = HeavyHitterTable()
    private var topFailuresByStatusAndPath = HeavyHitterTable()
    private let hashSeed = UInt64.random(in: .min ... .max)

    func record(_ exchange: Exchange, _ reason: LocalResponseReason?, now: UInt64) {
        let status = exchange.stats.status
        let hasFailed = status >= 400 || reason?.isBackendFailure == true
        self.requestCount &+= 1
        if let client = exchange.connection.client.address?.clientNetwork {
            let hash = HashMixer.combine(client.high ^ self.hashSeed, client.low)
            withUnsafeBytes(of: client) { text in
                self.topClients.increment(keyHash: hash, key: text)
                if hasFailed { self.topFailingClients.increment(keyHash: hash, key: text) }
            }
        }
        exchange.requestSummary.withMethodAndHostPath { _, hostAndPath, _ in
            let hostAndPath = UnsafeRawBufferPointer(rebasing: hostAndPath.prefix(Self.maxURLLength))
            let hash = XXH64.hash(hostAndPath, seed: self.hashSeed)
            self.topPaths.increment(keyHash: hash, key: hostAndPath)
            if hasFailed { self.countFailure(status: status, hostAndPath: hostAndPath, hostAndPathHash: hash) }
        }
        if !self.liveSamplers.isEmpty {
            for watch in self.liveSamplers { watch.recordIfMatching(exchange, reason, now: now) }
        }
    }

    /// Counts a failure under a key made of the two-byte status, the host and the path.
    private func countFailure(status: Int, hostAndPath: UnsafeRawBufferPointer, hostAndPathHash hash: UInt64) {
        withUnsafeTemporaryAllocation(byteCount: hostAndPath.count + 2, alignment: 2) { text in
            text.storeBytes(of: UInt16(clamping: status), as: UInt16.self)
            UnsafeMutableRawBufferPointer(rebasing: text[2...]).copyMemory(from: hostAndPath)
            self.topFailuresByStatusAndPath.increment(
                keyHash: HashMixer.combine(hash, UInt64(status)),
                key: UnsafeRawBufferPointer(text)
            )
        }
    }

    /// Returns the most frequent clients, paths and failures since the last call, and resets their counts.
    func takeTopTraffic() -> TopTrafficRankings {
        func clientLabel(_ text: UnsafeRawBufferPointer) -> String {
            BanSubject(client: text.loadUnaligned(as: IPAddress.self)).text
        }
        // Redacting here costs nothing per request.
        func hostAndPath(_ text: UnsafeRawBufferPointer) -> String {
            text.isEmpty
                ? "(invalid request)" : URLRedactor().redacted(text, isTruncated: text.count == Self.maxURLLength)
        }
        var top = TopTrafficRankings()
        (top.requestCount, self.requestCount) = (self.requestCount, 0)
        top.clients = self.topClients.takeCounts(formatKey: clientLabel)
        top.failingClients = self.topFailingClients.takeCounts(formatKey: clientLabel)
        top.paths = self.topPaths.takeCounts { hostAndPath($0) }
        top.failures = self.topFailuresByStatusAndPath.takeCounts {
            "\($0.loadUnaligned(as: UInt16.self)) \(hostAndPath(UnsafeRawBufferPointer(rebasing: $0.dropFirst(2))))"
        }
        return top
    }
}

extension ProxyServer {
    /// Returns the top clients, paths and failures across all event loops since the last call.
    package func takeTopTraffic() async -> TopTrafficRankings {
        var all = TopTrafficRankings()
        for worker in self.topTrafficActivity.active(self.workers) where !self.state.withLockedValue({ $0.isShutDown })
        {
            guard let top = try? await worker.eventLoop.submit({ worker.requestRecorder.takeTopTraffic() }).get() else {
                continue
            }
            all.add(top)
        }
        return all
    }

    /// Replaces the samplers that collect finished requests for the active `apus tail` sessions.
    package func setLiveRequestSamplers(_ samplers: [LiveRequestSampler]) {
        guard !self.state.withLockedValue({ $0.isShutDown }) else { return }
        for worker in self.workers { worker.eventLoop.execute { worker.requestRecorder.liveSamplers = samplers } }
    }
}
