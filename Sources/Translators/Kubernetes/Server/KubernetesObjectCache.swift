import Synchronization

/// A thread-safe cache of Kubernetes objects, with the sync state of each kind.
final class KubernetesObjectCache: Sendable {
    private struct SyncState {
        /// Whether this resource kind was ever loaded, from the API server or from another cluster member.
        var hasEverSynced = false
        /// Whether the cached objects were copied from another Apus cluster member instead of the API server.
        var isCopiedFromMember = false
        /// The reason why the watch is failing, if any.
        var watchError: String?
        /// The API error if this optional Kubernetes resource kind is not installed or RBAC forbids access to it.
        var unavailableError: KubernetesAPIError?
    }

    private let state = Mutex<(objects: KubernetesObjects, kinds: [String: SyncState])>((KubernetesObjects(), [:]))

    var objects: KubernetesObjects { state.withLock { $0.objects } }

    func update<Result: Sendable>(_ body: (inout KubernetesObjects) -> Result) -> Result {
        state.withLock { body(&$0.objects) }
    }

    /// Replaces all cached Kubernetes objects of one kind.
    ///
    /// Objects copied from another Apus cluster member are accepted only while the API server is unavailable.
    func replaceAll<Object: KubernetesObject>(with newObjects: [Object], isFromAPIServer: Bool) {
        state.withLock { state in
            var kind = state.kinds[Object.cacheName] ?? SyncState()
            guard isFromAPIServer || !kind.hasEverSynced || kind.isCopiedFromMember || kind.watchError != nil else {
                return
            }
            (kind.hasEverSynced, kind.isCopiedFromMember) = (true, !isFromAPIServer)
            if isFromAPIServer { (kind.watchError, kind.unavailableError) = (nil, nil) }
            state.kinds[Object.cacheName] = kind
            state.objects.listFailureStatusByKind[Object.cacheName] = nil
            state.objects.replaceAll(with: newObjects)
        }
    }

    func record(watchError: String?, of kind: String) {
        state.withLock { $0.kinds[kind, default: SyncState()].watchError = watchError }
    }

    /// Marks an optional Kubernetes resource kind as unavailable.
    ///
    /// Its cached objects are kept, because an API server that is starting may briefly reject requests for that kind.
    func markKindUnavailable(error: KubernetesAPIError, kind: String) {
        state.withLock { state in
            let known = state.kinds[kind] ?? SyncState()
            if !known.hasEverSynced || known.isCopiedFromMember || state.objects.listFailureStatusByKind[kind] != nil {
                state.objects.listFailureStatusByKind[kind] = error.status
            }
            state.kinds[kind] = SyncState(hasEverSynced: true, unavailableError: error)
        }
    }

    /// The API error for each optional Kubernetes resource kind that cannot be listed.
    var errorsByUnavailableKind: [String: KubernetesAPIError] {
        state.withLock { $0.kinds.compactMapValues(\.unavailableError) }
    }

    func isCopiedFromClusterMember(kind: String) -> Bool {
        state.withLock { $0.kinds[kind]?.isCopiedFromMember == true }
    }

    /// Whether each of these Kubernetes resource kinds has been listed at least once.
    func hasSynced(_ kinds: [String]) -> Bool {
        state.withLock { state in kinds.allSatisfy { state.kinds[$0]?.hasEverSynced == true } }
    }

    /// Whether each of these Kubernetes resource kinds is kept in sync by a working watch on the API server.
    func hasLiveWatches(_ kinds: [String]) -> Bool {
        state.withLock { state in
            kinds.allSatisfy {
                state.kinds[$0].map { $0.hasEverSynced && !$0.isCopiedFromMember && $0.watchError == nil } ?? false
            }
        }
    }

    /// The watch error of the first failing resource kind in sorted order, so that the reported message is stable.
    var watchError: String? {
        state.withLock { $0.kinds.sorted { $0.key < $1.key }.lazy.compactMap(\.value.watchError).first }
    }
}
