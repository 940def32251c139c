import ApusConfiguration
package import Base
import Certificates
import NIOConcurrencyHelpers
import NIOCore
package import Statistics

extension ProxyServer {
    /// Explains how the open listeners would handle a request.
    ///
    /// - Throws: `InvalidDryRunQueryError` if the query is invalid.
    package func explain(_ query: RequestDryRunQuery) async throws -> RequestDryRunReport {
        let request = try SimulatedRequest(query)
        let listeners = await self.withSettledState { $0.configuration.listeners }
        let (bound, worker) = (self.listenerAddresses, self.workers[0])
        let name = try request.selectListener(among: listeners) { listener in
            bound.filter { $0.name == listener.name }.map(\.address)
        }.name
        return try await self.explain(request) {
            guard let open = worker.listeners.first(where: { $0.name == name && !$0.isRemoved }) else {
                throw InvalidDryRunQueryError("listener \(name) is not open; try again when the node is ready")
            }
            return open.current.settings
        }
    }

    /// Explains a request on a server that has not been started, without opening a listener.
    ///
    /// `systemdSockets` has the addresses of systemd's sockets by name.
    package func explainOffline(_ query: RequestDryRunQuery, systemdSockets: [String: [Endpoint]]) async throws
        -> RequestDryRunReport
    {
        let request = try SimulatedRequest(query)
        let configuration = self.state.withLockedValue { $0.configuration }
        let listener = try request.selectListener(among: configuration.listeners) { listener in
            (listener.systemdSocketName.flatMap { systemdSockets[$0] } ?? []) + [listener.address].compactMap(\.self)
        }
        try self.listenerResources.loadResources(for: configuration)
        let settings = try ListenerSettings(
            listener,
            fallbackHost: "",
            tls: listener.tls.map {
                try ListenerTLS($0, issuedCertificates: self.listenerResources.issuedCertificates)
            },
            limits: self.listenerResources.sharedResources(ListenerConcurrencyLimits(listener)),
            loopIdentity: self.listenerResources.cdnLoopID
        )
        var report: RequestDryRunReport = try await self.explain(request) { settings }
        if listener.routes.contains(where: { !$0.match.downPools.isEmpty })
            || listener.tcpRoutes?.contains(where: { !$0.downPools.isEmpty }) == true
        {
            report.notes.append("no health checks have run, so only a running node can evaluate pools_down")
        }
        return report
    }

    /// Explains how the listener that `settings` returns would handle a simulated request.
    ///
    /// It runs on the first event loop, where routes and pools are consistent even during a reload.
    private func explain(_ request: SimulatedRequest, settings: @escaping @Sendable () throws -> ListenerSettings)
        async throws -> RequestDryRunReport
    {
        let worker = self.workers[0]
        var report: RequestDryRunReport = try await worker.eventLoop.submit {
            // Use a temporary copy of the listener, so that the simulated request does not affect its metrics.
            let listener = PerLoopListenerState(worker.snapshot(of: try settings()))
            listener.writesAccessLog = false
            var connection = ConnectionHandlingDryRun(request, at: listener)
            guard try connection.connectionReachesHTTPLayer() else {
                return worker.eventLoop.makeSucceededFuture(connection.explanation)
            }
            return HTTPRequestDryRun(request, at: listener, on: worker, extending: connection.explanation).start()
        }.get().get()
        report.redact(await self.withSettledState { $0.configuration.secrets }, requestHead: request.head)
        return report
    }
}
