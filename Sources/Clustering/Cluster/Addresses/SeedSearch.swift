import Gossip
import NIOCore

/// How far a starting node has come in contacting its seeds.
package struct SeedSearch: Sendable, Equatable {
    /// Whether a node that has found nobody would consider itself alone by now.
    package var isOver: Bool = false
    /// Whether every seed is a live member's own address, or a port on this host whose state is known.
    ///
    /// A response from another address does not count, because a shared address may lead to more members.
    package var hasFoundAll: Bool = false
    /// Whether a seed that is not found has not refused the connection either, so that a member may be running there.
    package var hasSilentSeeds: Bool = true

    package init() {}
}

/// The results of the latest TCP requests to seeds.
struct SeedContacts {
    private var refused: Set<PeerAddress> = []
    private var responded: Set<PeerAddress> = []

    mutating func record(_ outcome: OutboundGossipHandler.Outcome, at seed: PeerAddress) {
        self.refused.remove(seed)
        self.responded.remove(seed)
        switch outcome {
        case .failed: self.refused.insert(seed)
        case .responded: self.responded.insert(seed)
        case .dropped, .noResponse, .timeout: break
        }
    }

    /// Forgets the addresses that are no longer seeds.
    mutating func retain(_ seeds: [PeerAddress]) {
        self.refused.formIntersection(seeds)
        self.responded.formIntersection(seeds)
    }

    /// Summarizes the search; `absent` lists the seed addresses at which no live member is known.
    func search(absent: [PeerAddress], seeds: SeedAddressTable, isOver: Bool) -> SeedSearch {
        let missing: [PeerAddress] = absent.filter {
            !seeds.isOnThisHost($0) || !self.refused.contains($0) && !self.responded.contains($0)
        }
        var search: SeedSearch = SeedSearch()
        search.isOver = isOver
        search.hasFoundAll = missing.isEmpty && !seeds.hasUnresolvedSeeds
        search.hasSilentSeeds = !self.refused.isSuperset(of: missing) || seeds.hasUnresolvedSeeds
        return search
    }
}
