import NIOConcurrencyHelpers
import Routing

/// Serves the routes with `respond: readiness`.
///
/// The node publishes its readiness here, since evaluating it for each request would be too costly on a public port.
package final class ReadinessResponder: Sendable {
    private struct State {
        var isInstanceReady: Bool = false
        var isHostReady: Bool = false
        var onProbe: (@Sendable (ReadinessProbe) -> Void)?
    }

    private let state: NIOLockedValueBox<State> = NIOLockedValueBox(State())

    /// Sets the readiness of this instance, and the one that is reported on sockets shared with other instances.
    package func update(isInstanceReady: Bool, isHostReady: Bool) {
        self.state.withLockedValue { ($0.isInstanceReady, $0.isHostReady) = (isInstanceReady, isHostReady) }
    }

    /// Sets the function that is called for each probe, on the probe's event loop.
    package func observeProbes(_ onProbe: @escaping @Sendable (ReadinessProbe) -> Void) {
        self.state.withLockedValue { $0.onProbe = onProbe }
    }

    func respond(to exchange: Exchange, on route: RouteActions) -> RouteGeneratedResponse {
        let state: State = self.state.withLockedValue { $0 }
        let position: RouteTablePosition = route.routePosition
        let probe: ReadinessProbe = ReadinessProbe(
            from: exchange.connection.clientAddressString,
            of: .route(
                listener: exchange.snapshot.settings.name,
                group: position.groupIndex,
                index: position.indexInGroup
            ),
            isSocketShared: exchange.snapshot.settings.isSocketShared
        )
        if exchange.dryRun == nil { state.onProbe?(probe) }

        let isReady: Bool = probe.isSocketShared ? state.isHostReady : state.isInstanceReady
        return (isReady ? PreparedDirectResponse.ready : .notReady).response
    }
}
