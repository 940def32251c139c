import ApusConfiguration
import Base
import Cluster
import ConfigurationReader
import Control
import Discovery
import Gossip
import Proxy
import Statistics

/// Executes and lists the commands that add backends to pools or remove them.
struct BackendListAdmin: Sendable {
    let cluster: ClusterService
    /// Provides each pool's backends as they are before operators add or remove any.
    let discovery: Discovery
    /// Applies backend additions and removals to the data plane.
    let reloader: ConfigurationReloader
    let overrideAdmin: BackendOverrideAdmin

    /// Returns the active overrides that add backends to pools or remove them.
    func report() async -> [BackendListOverrideReport] {
        let now = WallClock.unixMilliseconds
        return await self.activeOverrides().map { BackendListOverrideReport($0, now: now) }
    }

    func execute(_ command: AddRemoveBackendCommand) async -> AddRemoveBackendOutcome {
        guard let configured = self.discovery.backendsWithoutOverrides(of: command.pool) else {
            return .notFound("no pool is named \(command.pool.prefix(64)); apus pools lists them")
        }
        let address: Endpoint
        do throws(AddressParseError) {
            address = try Self.backendAddress(of: command, among: configured)
        } catch {
            return .invalid("\(command.backend.prefix(128)) is not a valid backend address: \(error.remedy)")
        }
        let subject = BackendOverride.Subject(pool: command.pool, backend: address.text, property: .presence)
        let isConfigured = configured.contains { $0.hasAddress(address) }
        let present = await self.activeOverrides().first { $0.subject == subject }?.value
        let plan = BackendOverrideAction(command, address: address.text, isConfigured: isConfigured, current: present)
        if case .setOverride(let value) = plan {
            let expiry = command.expiresAfter.map { WallClock.unixMilliseconds &+ UInt64($0 / .milliseconds(1)) }
            guard await self.cluster.setOverride(subject, value: value, expiry: expiry) else {
                return .unavailable("the node is starting or shutting down, or has too many overrides")
            }
            await self.reloader.applyBackendChanges()
        }
        switch plan {
        case .setOverride, .noChange:
            var response: AddRemoveBackendResponse = await self.makeResponse(subject)
            let backends: [Pool.Backend] = configured.filter { $0.hasAddress(address) }
            response.backendNames = isConfigured ? backends.map(\.name) : [address.text]
            // A host name that was added at run time may stand for several backends.
            let resolved: [String]? = await self.overrideAdmin.proxy.report(
                ofBackend: address.text,
                inPool: command.pool
            )?.map(\.name)
            let names: Set<String> = Set(
                (response.backendNames ?? []) + backends.compactMap(\.parentEntryName) + (resolved ?? [])
            )
            response.overrides = await self.overrideAdmin.report {
                $0.property != .presence && $0.pool == command.pool && names.contains($0.backend)
            }
            return .done(response)
        case .notFound(let reason): return .notFound(reason)
        case .conflict(let reason): return .conflict(reason)
        }
    }

    /// Returns the address of the backend that an add or remove command names.
    ///
    /// A remove command may also name the backend as `apus pools` shows it or as the configuration lists it.
    private static func backendAddress(
        of command: AddRemoveBackendCommand,
        among configuredBackends: [Pool.Backend]
    ) throws(AddressParseError) -> Endpoint {
        if command.change == .remove {
            let address = try? Endpoint.parseBackend(command.backend)
            if let address, configuredBackends.contains(where: { $0.hasAddress(address) }) { return address }
            let named = configuredBackends.first { $0.name == command.backend || $0.parentEntryName == command.backend }
            if let named { return named.address.canonical }
        }
        return try Endpoint.parseBackend(command.backend)
    }

    private func makeResponse(_ subject: BackendOverride.Subject) async -> AddRemoveBackendResponse {
        let backendOverride = await self.activeOverrides().first { $0.subject == subject }
        return AddRemoveBackendResponse(
            pool: subject.pool,
            address: subject.backend,
            backendOverride: backendOverride.map { BackendListOverrideReport($0, now: WallClock.unixMilliseconds) },
            persistenceError: await self.cluster.waitUntilOverridesSaved(.addition)
        )
    }

    private func activeOverrides() async -> [BackendOverride] {
        await self.cluster.overrides().filter { $0.kind == .addition }
    }
}

extension BackendListOverrideReport {
    /// Converts an operator's addition or removal of a backend to its admin API form.
    ///
    /// The override must not have been cleared.
    fileprivate init(_ backendOverride: BackendOverride, now: UInt64) {
        let weight = backendOverride.value.flatMap { $0 == BackendOverride.removedFromPoolValue ? nil : Int($0) }
        self.init(
            pool: backendOverride.subject.pool,
            address: backendOverride.subject.backend,
            change: weight == nil ? .removed : .added,
            weight: weight,
            originNode: backendOverride.originNodeName,
            secondsUntilExpiry: backendOverride.expiry.map { Double($0 > now ? $0 - now : 0) / 1_000 }
        )
    }
}
