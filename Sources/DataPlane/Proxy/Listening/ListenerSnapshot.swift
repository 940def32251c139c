import Backends
import EventLoops
import HTTPWire
import Routing

/// One configuration of a listener on one event loop: its settings, and the pools that its routes refer to by index.
///
/// A reload replaces the snapshot and never changes it. A request keeps the snapshot that it began with, so it cannot
/// combine two configurations. Confined to its event loop.
final class ListenerSnapshot {
    /// The compiled settings.
    ///
    /// Read individual properties: copying the struct retains up to thirty objects that event loops share.
    let settings: ListenerSettings
    /// Evaluates the `maps` lookup tables; nil if none are configured.
    let mapEvaluator: VariableMapEvaluator?
    /// The values of the identity headers for an unauthenticated request, or nil if the listener has no such headers.
    let identityHeaders: IdentityHeaders?
    private let pools: [PerLoopPoolState]
    /// The indices of the pools that ``isPoolDown(_:)`` has looked up.
    private var poolIndices: [String: Int] = [:]
    /// Each entry retains its router, so that no other gets its identifier.
    private var subrequestListeners: [ObjectIdentifier: (router: Router, listener: PerLoopListenerState)] = [:]
    private static let maxSubrequestListeners: Int = 64

    /// Creates a snapshot; `budget` limits the work of evaluating maps, which are unavailable without it.
    init(_ settings: ListenerSettings, pools: [PerLoopPoolState] = [], budget: RuleMatchingCPUBudget? = nil) {
        var settings: ListenerSettings = settings
        // Every request retains these objects, so each loop gets copies.
        settings.cdnLoopToken = StableStringBuffer(String(decoding: settings.cdnLoopToken.bytes, as: UTF8.self))
        settings.filterChains.preRoutingChain = settings.filterChains.preRoutingChain?.copy()
        settings.router = Router(copying: settings.router)
        self.settings = settings
        self.pools = pools
        self.mapEvaluator = budget.flatMap { budget in
            settings.variableMaps.map { VariableMapEvaluator($0, budget: budget) }
        }
        self.identityHeaders = settings.strippedIdentityHeaders.map { IdentityHeaders($0) }
    }

    var poolNames: [String] { self.pools.map(\.settings.name) }

    /// Returns the pool that a route refers to, with its current backends and their health.
    func pool(at index: Int) -> PerLoopPoolState { self.pools[index].current }

    /// Evaluates `pools_down` for one pool.
    func isPoolDown(_ name: String) -> Bool {
        var index: Int? = self.poolIndices[name]
        if index == nil {
            index = self.pools.firstIndex { $0.settings.name == name }
            self.poolIndices[name] = index
        }
        guard let pool = index.map(self.pool(at:)) else { return false }
        return pool.snapshot.areAllBackendsOut && !pool.shared.awaitsBackendList
    }

    func with(_ policy: PeerPolicy) -> ListenerSnapshot {
        var settings: ListenerSettings = self.settings
        settings.peerPolicy = policy
        return ListenerSnapshot(settings, pools: self.pools, budget: self.mapEvaluator?.budget)
    }

    /// Returns the listener that all subrequests through a router share.
    func subrequestListener(for router: Router) -> PerLoopListenerState {
        if let known = self.subrequestListeners[ObjectIdentifier(router)] { return known.listener }
        if self.subrequestListeners.count >= Self.maxSubrequestListeners { self.subrequestListeners.removeAll() }
        let listener: PerLoopListenerState = self.makeSubrequestListener(with: router)
        self.subrequestListeners[ObjectIdentifier(router)] = (router, listener)
        return listener
    }

    /// Returns a listener for subrequests with the given router and no filters, error pages or access log.
    func makeSubrequestListener(with router: Router) -> PerLoopListenerState {
        var settings: ListenerSettings = self.settings
        settings.router = router
        settings.filterChains = ListenerFilterChains()
        settings.strippedIdentityHeaders = nil
        settings.poolIdentityHeaders = nil
        settings.banEnforcer = nil
        settings.responsePolicy = nil
        let listener = PerLoopListenerState(ListenerSnapshot(settings, pools: self.pools))
        listener.writesAccessLog = false
        return listener
    }
}
