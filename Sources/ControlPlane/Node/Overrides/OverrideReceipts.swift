import Base
import Cluster
import Gossip

/// Finds the members that have not stored a changed override, and would lose it if they restarted alone.
struct OverrideReceipts: Sendable {
    private struct Request: BinaryPackable, Sendable {
        var pool: String = ""
        var backend: String = ""

        mutating func pack(_ packer: inout BinaryPacker) {
            packer.packString(&self.pool)
            packer.packString(&self.backend)
        }
    }

    private static let topic: MemberRPC.Topic = MemberRPC.Topic("override receipt", isConfidential: false)
    private static let timeout: Duration = .seconds(2)

    private let cluster: ClusterService
    private let rpc: MemberRPC

    init(cluster: ClusterService, rpc: MemberRPC) {
        (self.cluster, self.rpc) = (cluster, rpc)
        rpc.registerHandler(for: Self.topic) { (request: Request) in
            cluster.receiptOnEventLoop(pool: request.pool, backend: request.backend)
        }
    }

    /// Returns why members have not stored a backend's overrides, by member, or nil if all have.
    ///
    /// Members that do not respond are left out.
    func unconfirmedMembers(pool: String, backend: String) async -> [String: String]? {
        let (request, deadline): (Request, ContinuousClock.Instant) = (
            Request(pool: pool, backend: backend), .now + Self.timeout
        )
        var reasons: [String: String] = [:]
        var pending: [String]?
        while true {
            let receipts: [String: OverrideReceipt] = await self.rpc.call(
                Self.topic,
                request,
                on: pending,
                expecting: OverrideReceipt.self
            )
            let digest: UInt64 = await self.cluster.receipt(pool: pool, backend: backend).digest
            pending = receipts.filter { $0.value.digest != digest || $0.value.isWriting }.map(\.key)
            for (name, receipt) in receipts {
                reasons[name] =
                    receipt.digest != digest
                    ? "it has not received the change"
                    : receipt.isWriting ? "it is still writing to its disk" : receipt.error
            }
            guard pending != [], .now < deadline, (try? await Task.sleep(for: .milliseconds(20))) != nil else {
                return reasons.isEmpty ? nil : reasons
            }
        }
    }
}
