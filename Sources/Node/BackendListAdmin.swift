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
    let reloader: ConfigurationReloader

    /// Returns the active additions and removals.
    func report() async -> [BackendListOverrideReport] {
        let now = WallClock.milliseconds
        return await self.activeOverrides().map { BackendListOverrideReport($0, now: now) }
    }

    func execute(_ command: BackendListCommand) async -> BackendListOutcome {
        guard let configured = self.discovery.backendsWithoutOverrides(of: command.pool) else {
            return .notFound("no pool is named \(command.pool.prefix(64)); apus pools lists them")
        }
        let address: Endpoint
        do throws(AddressParseError) {
            address = try Self.address(of: command, in: configured)
        } catch {
            return .invalid("\(command.backend.prefix(128)) is not a valid backend address: \(error.remedy)")
        }
        let subject = BackendOverride.Subject(pool: command.pool, backend: address.text, property: .presence)
        let isConfigured = configured.contains { $0.hasAddress(address) }
        let present = await self.activeOverrides().first { $0.subject == subject }?.value
        let plan = BackendOverrideAction(command, address: address.text, isConfigured: isConfigured, current: present)
        if case .setOverride(let value) = plan {
            let expiry = command.expires.map { WallClock.milliseconds &+ UInt64($0 / .milliseconds(1)) }
            guard await self.cluster.setOverride(subject, value: value, expiry: expiry) else {
                return .unavailable("the node is starting or shutting down, or has too many overrides")
            }
            await self.reloader.applyBackendChanges()
        }
        switch plan {
        case .setOverride, .noChange: return .done(await self.makeResponse(subject))
        case .notFound(let reason): return .notFound(reason)
        case .conflict(let reason): return .conflict(reason)
        }
    }

    /// Resolves a command's backend address.
    ///
    /// A removal also accepts the name shown by `apus pools`, or the configured entry.
    private static func address(
        of command: BackendListCommand,
        in configured: [Pool.Backend]
    ) throws(AddressParseError) -> Endpoint {
        if command.change == .remove {
            let address = try? Endpoint.parseBackend(command.backend)
            if let address, configured.contains(where: { $0.hasAddress(address) }) { return address }
            let named = configured.first { $0.name == command.backend || $0.entry == command.backend }
            if let named { return named.address.canonical }
        }
        return try Endpoint.parseBackend(command.backend)
    }

    private func makeResponse(_ subject: BackendOverride.Subject) async -> BackendListResponse {
        let backendOverride = await self.activeOverrides().first { $0.subject == subject }
        let earlier = await self.cluster.report().members.filter { member in
            let isLiving = member.state == .alive || member.state == .suspect
            return isLiving && member.protocolNumber.map { $0 < GossipProtocol.backendAdditions } ?? false
        }
        return BackendListResponse(
            pool: subject.pool,
            address: subject.backend,
            addition: backendOverride.map { BackendListOverrideReport($0, now: WallClock.milliseconds) },
            persistenceError: await self.cluster.waitUntilSaved(.addition),
            outdatedMembers: earlier.map(\.identity.name)
        )
    }

    private func activeOverrides() async -> [BackendOverride] {
        await self.cluster.overrides().filter { $0.kind == .addition }
    }
}

extension BackendListOverrideReport {
    /// Converts a presence override, which must have a value, to its admin API form.
    fileprivate init(_ backendOverride: BackendOverride, now: UInt64) {
        let weight = backendOverride.value.flatMap { $0 == BackendOverride.removed ? nil : Int($0) }
        self.init(
            pool: backendOverride.subject.pool,
            address: backendOverride.subject.backend,
            change: weight == nil ? .removed : .added,
            weight: weight,
            origin: backendOverride.origin,
            secondsUntilExpiry: backendOverride.expiry.map { Double($0 > now ? $0 - now : 0) / 1_000 }
        )
    }
}
