import Base

/// Assigns each backend's health checks to a few members, identically on all nodes with the same membership.
///
/// It uses rendezvous hashing (Thaler and Ravishankar, 1996), so the check rate per backend does not grow with the
/// cluster and the work is spread evenly. A member that joins or leaves affects only the backends for which it scores
/// highest.
package struct HealthCheckerAssignment: Sendable, Equatable {
    /// The number of members that check a backend: the smallest with which one wrong member cannot decide alone.
    package static let checkersPerBackend = 3
    /// The number of members ranked for health-checking a backend, including standbys that replace members whose
    /// results prove wrong.
    package static let candidatesPerBackend = 8

    private struct Candidate: Sendable, Equatable {
        var name: String
        var seed: UInt64
    }

    private let candidateMembers: [Candidate]

    /// Creates an assignment among the named live, non-draining members.
    ///
    /// Order and duplicates are ignored.
    package init(members: some Sequence<String>) {
        candidateMembers = Set(members).sorted().map { Candidate(name: $0, seed: HashMixer.hash($0)) }
    }

    /// Returns the names of up to `count` members that check the backend with this key, highest score first.
    ///
    /// Takes O(members) time and O(count) space. `count` must be at least 1.
    package func checkerNames(forBackend backendKey: UInt64, count: Int = HealthCheckerAssignment.checkersPerBackend)
        -> [String]
    {
        let key = HashMixer.mix(backendKey)
        var best: [(score: UInt64, index: Int)] = []
        for index in candidateMembers.indices {
            let score = HashMixer.mix(candidateMembers[index].seed ^ key)
            if best.count == count, let last = best.last, last.score >= score { continue }
            // Among equal scores, the name that sorts first stays ahead.
            let insertionIndex = best.firstIndex { $0.score < score } ?? best.endIndex
            best.insert((score, index), at: insertionIndex)
            if best.count > count { best.removeLast() }
        }
        return best.map { candidateMembers[$0.index].name }
    }
}
