import ApusConfiguration
import Base
import Cluster
import Control
import Discovery
import Gossip

/// Executes and lists the commands that add backends to pools or remove them.
struct BackendListAdmin: Sendable {
    let cluster: ClusterService
    /// Provides each pool's backends before overrides are applied.
    let discovery: Discovery
    /// Applies changes to the data plane.
    let reload: ConfigurationReloader

    /// Returns the active additions and removals.
    func report() async -> [BackendListOverrideReport] {
        let now = WallClock.milliseconds
        return await self.inForce().map { BackendListOverrideReport($0, now: now) }
    }

    func carryOut(_ command: BackendListCommand) async -> BackendListOutcome {
        guard let own = self.discovery.ownBackends(of: command.pool) else {
            return .missing("no pool is named \(command.pool.prefix(64)); apus pools lists them")
        }
        let address: Endpoint
        do throws(AddressParseError) {
            address = try Self.address(of: command, in: own)
        } catch {
            return .bad("\(command.backend.prefix(128)) is not a valid backend address: \(error.remedy)")
        }
        let subject = BackendOverride.Subject(pool: command.pool, backend: address.text, property: .presence)
        let isOwn = own.contains { $0.isAt(address) }
        let present = await self.inForce().first { $0.subject == subject }?.value
        let plan = BackendListPlan(command, address: address.text, isOwn: isOwn, present: present)
        if case .decide(let value) = plan {
            let expiry = command.expires.map { WallClock.milliseconds &+ UInt64($0 / .milliseconds(1)) }
            guard await self.cluster.decide(subject, value: value, expiry: expiry) else {
                return .unavailable("the node is starting or shutting down, or has too many overrides")
            }
            await self.reload.changeBackends()
        }
        switch plan {
        case .decide, .nothing: return .done(await self.answer(subject))
        case .missing(let reason): return .missing(reason)
        case .conflict(let reason): return .conflict(reason)
        }
    }

    /// Resolves a command's backend address.
    ///
    /// A removal also accepts the name shown by `apus pools`, or the configured entry.
    private static func address(
        of command: BackendListCommand,
        in own: [Pool.Backend]
    ) throws(AddressParseError) -> Endpoint {
        if command.change == .remove {
            let address = try? Endpoint.ofBackend(command.backend)
            if let address, own.contains(where: { $0.isAt(address) }) { return address }
            let named = own.first { $0.name == command.backend || $0.entry == command.backend }
            if let named { return named.address.canonical }
        }
        return try Endpoint.ofBackend(command.backend)
    }

    private func answer(_ subject: BackendOverride.Subject) async -> BackendListResponse {
        let decision = await self.inForce().first { $0.subject == subject }
        let earlier = await self.cluster.report().members.filter { member in
            let isLiving = member.state == .alive || member.state == .suspect
            return isLiving && member.protocolNumber.map { $0 < GossipProtocol.additions } ?? false
        }
        return BackendListResponse(
            pool: subject.pool,
            address: subject.backend,
            addition: decision.map { BackendListOverrideReport($0, now: WallClock.milliseconds) },
            notKept: await self.cluster.whenKept(.addition),
            earlierReleases: earlier.map(\.identity.name)
        )
    }

    private func inForce() async -> [BackendOverride] {
        await self.cluster.decisions().filter { $0.kind == .addition }
    }
}

extension BackendListOverrideReport {
    /// Converts a presence override, which must have a value, to its admin API form.
    fileprivate init(_ decision: BackendOverride, now: UInt64) {
        let weight = decision.value.flatMap { $0 == BackendOverride.removed ? nil : Int($0) }
        self.init(
            pool: decision.subject.pool,
            address: decision.subject.backend,
            change: weight == nil ? .removed : .added,
            weight: weight,
            origin: decision.origin,
            expiresSeconds: decision.expiry.map { Double($0 > now ? $0 - now : 0) / 1_000 }
        )
    }
}
