import Base
import Proxy
import ServiceLifecycle
import SharedTables

/// Replicates OIDC sessions to other members, and selects the member that refreshes each session.
final class OIDCSessionService: Service, OIDCSessionClusterOperations {
    private static let rpcTopic = MemberRPC.Topic("refresh")

    private struct RefreshResponse: BinaryPackable, Sendable {
        /// False if the member does not have the session's OIDC client configured.
        var isAccepted = false
        var records: [SharedTableRecord] = []

        mutating func pack(_ packer: inout BinaryPacker) {
            packer.packBool(&self.isAccepted)
            packer.packList(&self.records)
        }
    }

    let replicator: SharedTableReplicator
    private let registry: OIDCSessionRegistry
    private let rpc: MemberRPC

    init(_ registry: OIDCSessionRegistry, _ part: Node.ClusterContext) {
        (self.registry, self.rpc) = (registry, part.rpc)
        self.replicator = SharedTableReplicator(registry.sessionTable, kind: .sessions, part)
        part.rpc.registerHandler(for: Self.rpcTopic) { (request: OIDCRefreshRequest) in
            registry.handleRefreshRequest(request).map { RefreshResponse(isAccepted: true, records: $0) }
                ?? RefreshResponse()
        }
    }

    func run() async throws {
        self.registry.setClusterOperations(self)
        defer { self.registry.setClusterOperations(nil) }
        await cancelWhenGracefulShutdown { await self.replicator.run() }
    }

    func replicate(_ records: [SharedTableRecord]) async {
        guard !records.isEmpty else { return }
        _ = await self.replicator.replica.replicateAndSave(records, waitsForAllMembers: false)
    }

    /// Delegates an OIDC token refresh to the first responding member, in a per-session order on which all members
    /// agree.
    func delegateTokenRefreshToMember(_ request: OIDCRefreshRequest, sessionKey: SharedTableKey) async
        -> [SharedTableRecord]?
    {
        func rank(_ name: String) -> UInt64 { HashMixer.combine(HashMixer.hash(name), sessionKey.low) }
        let own = rank(self.rpc.localNodeName)
        for member in self.rpc.membersWithEncryptedRPC.filter({ rank($0) < own }).sorted(by: { rank($0) < rank($1) }) {
            let response = await self.rpc.call(Self.rpcTopic, request, on: [member], expecting: RefreshResponse.self)[
                member
            ]
            if let response, response.isAccepted { return response.records }
        }
        return nil
    }
}
