import Synchronization

/// The objects that a node knows, and how well it knows each kind; all threads share it.
final class ObjectStore: Sendable {
    private struct Kind {
        /// Whether its objects were ever read, from the server or from a member.
        var isKnown = false
        /// Whether they are a member's.
        var isCopied = false
        /// Why the server tells of no changes.
        var trouble: String?
        /// How the server has refused an optional kind, which it does not have or may not show.
        var refusal: APIFailure?
    }

    private let state = Mutex<(objects: KnownObjects, kinds: [String: Kind])>((KnownObjects(), [:]))

    var objects: KnownObjects { state.withLock { $0.objects } }

    func change<Result: Sendable>(_ body: (inout KnownObjects) -> Result) -> Result {
        state.withLock { body(&$0.objects) }
    }

    /// Replaces all objects of a kind; those of a member count only while the server tells nothing.
    func replace<Object: APIObject>(_ all: [Object], isFromServer: Bool) {
        state.withLock { state in
            var kind = state.kinds[Object.resource.name] ?? Kind()
            guard isFromServer || !kind.isKnown || kind.isCopied || kind.trouble != nil else { return }
            (kind.isKnown, kind.isCopied) = (true, !isFromServer)
            if isFromServer { (kind.trouble, kind.refusal) = (nil, nil) }
            state.kinds[Object.resource.name] = kind
            state.objects.replace(all)
        }
    }

    func note(trouble: String?, of kind: String) {
        state.withLock { $0.kinds[kind, default: Kind()].trouble = trouble }
    }

    /// Goes on without an optional kind; its known objects stay, since a server that starts may refuse it for a moment.
    func note(refusal: APIFailure, of kind: String) {
        state.withLock { $0.kinds[kind] = Kind(isKnown: true, refusal: refusal) }
    }

    /// By kind, how the server has refused it.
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

    /// The trouble of one kind, the same as long as it lasts; nil where there is none.
    var trouble: String? {
        state.withLock { $0.kinds.sorted { $0.key < $1.key }.lazy.compactMap(\.value.trouble).first }
    }
}
