import Synchronization

/// A thread-safe cache of Kubernetes objects, with the sync state of each kind.
final class ObjectStore: Sendable {
    private struct SyncState {
        /// Whether the kind was ever listed, from the API server or a member.
        var isKnown = false
        /// Whether the objects were copied from another member.
        var isCopied = false
        /// The reason why the watch is failing, if any.
        var trouble: String?
        /// The error if an optional kind is not installed or is forbidden.
        var refusal: APIFailure?
    }

    private let state = Mutex<(objects: KubernetesObjects, kinds: [String: SyncState])>((KubernetesObjects(), [:]))

    var objects: KubernetesObjects { state.withLock { $0.objects } }

    func change<Result: Sendable>(_ body: (inout KubernetesObjects) -> Result) -> Result {
        state.withLock { body(&$0.objects) }
    }

    /// Replaces all objects of a kind.
    ///
    /// A member's copy is accepted only while the API server is unavailable.
    func replace<Object: APIObject>(_ all: [Object], isFromServer: Bool) {
        state.withLock { state in
            var kind = state.kinds[Object.resource.name] ?? SyncState()
            guard isFromServer || !kind.isKnown || kind.isCopied || kind.trouble != nil else { return }
            (kind.isKnown, kind.isCopied) = (true, !isFromServer)
            if isFromServer { (kind.trouble, kind.refusal) = (nil, nil) }
            state.kinds[Object.resource.name] = kind
            state.objects.replace(all)
        }
    }

    func note(trouble: String?, of kind: String) {
        state.withLock { $0.kinds[kind, default: SyncState()].trouble = trouble }
    }

    /// Marks an optional kind as unavailable.
    ///
    /// Cached objects are kept, because a starting server may reject it briefly.
    func note(refusal: APIFailure, of kind: String) {
        state.withLock { $0.kinds[kind] = SyncState(isKnown: true, refusal: refusal) }
    }

    /// The errors of unavailable optional kinds, by kind.
    var refusals: [String: APIFailure] { state.withLock { $0.kinds.compactMapValues(\.refusal) } }

    func isCopied(_ kind: String) -> Bool { state.withLock { $0.kinds[kind]?.isCopied == true } }

    func hasTrouble(_ kind: String) -> Bool { state.withLock { $0.kinds[kind]?.trouble != nil } }

    /// Whether all these kinds were read.
    func knows(_ kinds: [String]) -> Bool {
        state.withLock { state in kinds.allSatisfy { state.kinds[$0]?.isKnown == true } }
    }

    /// Whether the server itself keeps all these kinds up to date.
    func isLive(_ kinds: [String]) -> Bool {
        state.withLock { state in
            kinds.allSatisfy { state.kinds[$0].map { $0.isKnown && !$0.isCopied && $0.trouble == nil } ?? false }
        }
    }

    /// The first watch error in order of kind, so that the message is stable.
    var trouble: String? {
        state.withLock { $0.kinds.sorted { $0.key < $1.key }.lazy.compactMap(\.value.trouble).first }
    }
}
