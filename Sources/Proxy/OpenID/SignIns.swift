import Access
import ApusConfiguration
import Cryptography
import Gossip
import Logging
import NIOConcurrencyHelpers
import NIOCore
package import Sharing
package import Statistics

/// Asks the member whose turn it is to refresh a session.
package struct RefreshRequest: Packable, Sendable {
    /// That of the client; see ``SignInSeal/mark``.
    var mark = ""
    var host = ""
    /// The session, sealed.
    var text: [UInt8] = []

    package init() {}

    package mutating func pack(_ packer: inout Packer) {
        packer.text(&mark)
        packer.text(&host)
        packer.data(&text)
    }
}

/// The other members, as sessions need them.
package protocol SessionMembers: Sendable {
    /// Has another member refresh a session; returns what that has of it, and nil where it is this node's turn.
    func delegate(_ request: RefreshRequest, of session: SharedKey) async -> [KeyedEntry]?
    /// Returns when the members have these.
    func send(_ records: [KeyedEntry]) async
}

/// All that a node has for `openid`, across reloads.
package final class SignIns: Sendable {
    private struct State {
        var secrets: [SymmetricKey] = []
        var members: (any SessionMembers)?
        var keepers: [WeakKeeper] = []
    }

    private struct WeakKeeper {
        weak var keeper: SessionKeeper?
    }

    /// What the cluster knows of sessions beyond their cookies; see ``SessionKeeper``.
    package let table = SharedTable(entries: 192_000, bytes: 128 << 20, seed: .random(in: 1 ... .max))
    /// Sessions that this node refreshes, and those that it waits for; a session may have two keepers around a reload.
    let busy = NIOLockedValueBox<(own: Set<SharedKey>, awaited: Set<SharedKey>)>(([], []))
    private let keySource: QUICShared.KeySource?
    private let eventLoop: any EventLoop
    private let logger: Logger
    private let state = NIOLockedValueBox(State())

    init(keys: QUICShared.KeySource?, eventLoop: any EventLoop, logger: Logger) {
        (self.keySource, self.eventLoop, self.logger) = (keys, eventLoop, logger)
    }

    /// Nil lets go of them.
    package func use(_ members: (any SessionMembers)?) { self.state.withLockedValue { $0.members = members } }

    var members: (any SessionMembers)? { self.state.withLockedValue { $0.members } }

    /// Reads the keys for the routes of a configuration that are built next; may block.
    func readKeys(for configuration: Configuration) throws {
        let isUsed = configuration.listeners.contains(where: \.hasOpenID)
        let secrets = isUsed ? try self.keySource?(configuration).keys.map(\.secret) : nil
        self.state.withLockedValue { $0.secrets = secrets ?? [] }
    }

    /// Whether browsers may have its cookies, which no listener passes on then.
    var isUsed: Bool { self.state.withLockedValue { !$0.secrets.isEmpty } }

    /// The same object for all routes of a client, as long as the keys stay.
    func keeper(of client: Route.OpenID.Client) -> SessionKeeper {
        self.state.withLockedValue { state in
            state.keepers.removeAll { $0.keeper == nil }
            let known = state.keepers.compactMap(\.keeper).filter { $0.provider.client == client }
            if let same = known.first(where: { $0.secrets == state.secrets }) { return same }
            let provider = known.first?.provider ?? Provider(client, eventLoop: self.eventLoop, logger: self.logger)
            let keeper = SessionKeeper(provider, secrets: state.secrets, of: self)
            state.keepers.append(WeakKeeper(keeper: keeper))
            return keeper
        }
    }

    /// Begins a refresh that a member asks for, and returns what is known of the session; nil where this node cannot read it.
    package func answer(_ request: RefreshRequest) -> [KeyedEntry]? {
        let keepers = self.state.withLockedValue { $0.keepers.compactMap(\.keeper) }
        return keepers.last { $0.seal.mark == request.mark }?.refreshForMember(request)
    }
}
