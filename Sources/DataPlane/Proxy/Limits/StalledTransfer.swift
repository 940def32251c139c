import Backends
import EventLoops
import NIOCore
import Routing

/// An upload or download that holds memory because its receiver is slow, and that ``MemoryGuard`` may end.
struct StalledTransfer: Sendable {
    /// The least that a transfer must hold to be worth ending.
    static let minBytes: Int = 32 << 10

    /// The pool's name; nil for a local response, and once only queued output is left of the exchange.
    let pool: String?
    let clientAddress: String
    private let client: ClientConnection
    private let bytes: Int
    /// The average rate so far, in bytes per nanosecond.
    private let rate: Double

    /// Lists a worker's stalled transfers; to be called on its event loop.
    static func all(on worker: Worker) -> [StalledTransfer] {
        let now: UInt64 = worker.now
        return worker.clients.connections { self.heldBytes(of: $0) >= self.minBytes }.map { client in
            let rate: Double? = client.exchange.map { exchange in
                let written: Int = Int(clamping: exchange.stats.bytesOut + exchange.requestBodyReader.payloadBytes)
                return Double(written - self.queuedBytes(of: client)) / Double(max(1, now &- exchange.stats.startedAt))
            }
            return StalledTransfer(
                pool: client.exchange?.pool?.settings.name,
                clientAddress: client.clientAddressString,
                client: client,
                bytes: self.heldBytes(of: client),
                rate: rate ?? 0
            )
        }
    }

    /// Chooses transfers that hold a quarter of the bytes: always the slowest of the pool that then holds the most.
    ///
    /// Chooses none if all together hold too little to be the cause of the shortage.
    static func victims(among transfers: [StalledTransfer], usage: MemoryUsage) -> [StalledTransfer] {
        // Each transfer is ranked by what its pool would hold without the slower ones.
        var bytesByPool: [String?: Int] = [:]
        let ranked: [(transfer: StalledTransfer, rank: Int)] = transfers.sorted { $0.rate > $1.rate }.map { transfer in
            let rank: Int = bytesByPool[transfer.pool, default: 0] + transfer.bytes
            bytesByPool[transfer.pool] = rank
            return (transfer, rank)
        }
        let total: Int = bytesByPool.values.reduce(0, +)
        guard total >= usage.minStalledBytes else { return [] }
        var victims: [StalledTransfer] = []
        var freed: Int = 0
        for (transfer, _) in ranked.sorted(by: { $0.rank > $1.rank }) where freed < total / 4 {
            victims.append(transfer)
            freed += transfer.bytes
        }
        return victims
    }

    /// Aborts the transfer unless it has caught up; callable from any thread.
    func end() -> EventLoopFuture<Void> {
        self.client.worker.eventLoop.submit { [client = self.client] in
            guard !client.isDisconnected, Self.heldBytes(of: client) >= Self.minBytes else { return }
            if client.exchange == nil { client.flushAndClose(sendReset: true) } else { client.abort(.overloaded) }
            // A stream keeps its data until its reset is sent, which a client that reads nothing would prevent.
            if let parent = client.stream?.connection, parent.unsentBytes > 0 { parent.closeNow() }
        }
    }

    private static func queuedBytes(of client: ClientConnection) -> Int {
        client.queuedOutputBytes + (client.exchange?.upstream?.transport?.queuedBytes ?? 0)
    }

    private static func heldBytes(of client: ClientConnection) -> Int {
        let extras: ExchangeExtras? = client.exchange?.extras
        let sizes: [Int?] = [
            client.input.unprocessedBytes?.readableBytes, client.stream?.unreadBytes,
            extras?.responseBuffer?.allocatedBytes, extras?.spooledBody?.bytesInMemory,
            (client.exchange?.upstream?.transport as? StreamConnectionAdapter)?.unreadBytes,
            // A filter of an idle event stream holds memory too, but that stream is not stalled.
            client.isWritable ? nil : extras?.bodyFilter?.heldBytes,
        ]
        return sizes.reduce(self.queuedBytes(of: client)) { $0 + ($1 ?? 0) }
    }
}
