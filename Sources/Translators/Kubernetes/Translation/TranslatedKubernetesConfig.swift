import ApusConfiguration
import ConfigurationReader

/// The Apus configuration translated from one Ingress, from all Gateway API objects, or from the ConfigMap and default
/// certificate.
struct TranslatedObjectConfig: Sendable {
    var fragments: [ConfigurationFragment] = []
    var diagnostics: [DynamicConfigDiagnostic] = []
    /// The Service ports whose endpoints the pools need.
    var servicePorts: [ServicePort] = []
}

/// The Apus configuration translated from all Kubernetes objects.
///
/// Copies are cheap and share unchanged data.
struct TranslatedKubernetesConfig: Sendable {
    /// A Service port and its reference count.
    struct RefCountedServicePort: Equatable, Sendable {
        let port: ServicePort
        var count = 0
    }

    /// The configuration fragments and Service ports that one ``TranslatedObjectConfig`` added, recorded for later removal.
    struct AddedFragmentsAndPorts: Sendable {
        fileprivate var fragmentOrigins: [String] = []
        fileprivate var ports: [ServicePort] = []

        init() {}
    }

    /// The order of diagnostics: global configuration first, then Ingresses by age, then Gateways.
    enum DiagnosticOrder: Comparable, Sendable {
        case operators
        case ingress(ConfigFragmentAgeSortKey)
        case gateways
    }

    private struct RankedDiagnostics: Equatable, Sendable {
        let rank: DiagnosticOrder
        let diagnostics: [DynamicConfigDiagnostic]
    }

    /// The Kubernetes Service ports that pools use, by backend list name.
    private(set) var servicePorts = CopyOnWriteShardedTable<RefCountedServicePort>()
    /// The `namespace/name` of each served Ingress, stored as both key and value.
    var servedIngressKeys = CopyOnWriteShardedTable<String>()
    /// Pending writes of Gateway API statuses and Gateway Services.
    var pendingAPIWrites: [any PendingAPIWrite] = []
    private var fragments = ConfigurationFragmentTable()
    /// The diagnostics of each ``TranslatedObjectConfig``, by the name under which it was added.
    private var diagnosticsByOrigin = CopyOnWriteShardedTable<RankedDiagnostics>()
    /// All diagnostics in display order, or nil if they changed since the last sort.
    private var sortedDiagnostics: [DynamicConfigDiagnostic]?

    /// Replaces the fragments, ports and diagnostics that were added under this name.
    ///
    /// An empty configuration removes them.
    ///
    /// `old` records what was added previously, and is updated in place.
    mutating func replaceFragmentsAndPorts(
        _ old: inout AddedFragmentsAndPorts,
        with new: TranslatedObjectConfig,
        originName name: String,
        diagnosticOrder: DiagnosticOrder
    ) {
        let kept = Set(new.fragments.map(\.origin))
        for origin in old.fragmentOrigins where !kept.contains(origin) { fragments[origin] = nil }
        for fragment in new.fragments { fragments[fragment.origin] = fragment }
        var differences: [ServicePort: Int] = [:]
        for port in old.ports { differences[port, default: 0] -= 1 }
        for port in new.servicePorts { differences[port, default: 0] += 1 }
        for (port, difference) in differences where difference != 0 {
            var use = servicePorts[port.backendListName] ?? RefCountedServicePort(port: port)
            use.count += difference
            servicePorts[port.backendListName] = use.count > 0 ? use : nil
        }
        let ranked =
            new.diagnostics.isEmpty ? nil : RankedDiagnostics(rank: diagnosticOrder, diagnostics: new.diagnostics)
        if ranked != diagnosticsByOrigin[name] { (diagnosticsByOrigin[name], sortedDiagnostics) = (ranked, nil) }
        (old.fragmentOrigins, old.ports) = (new.fragments.map(\.origin), new.servicePorts)
    }

    /// Sorts the diagnostics into display order.
    ///
    /// Call this after a batch of changes.
    mutating func sortDiagnostics() {
        sortedDiagnostics = sortedDiagnostics ?? diagnosticsByOrigin.sorted { $0.rank < $1.rank }.flatMap(\.diagnostics)
    }

    /// The current configuration fragments, with the errors as of the last call to ``sortDiagnostics()``.
    var fragmentsAndDiagnostics: DynamicConfigSourceState {
        var state = DynamicConfigSourceState(diagnostics: sortedDiagnostics ?? [])
        state.fragments = fragments
        return state
    }
}
