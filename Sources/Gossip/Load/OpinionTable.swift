/// The opinions of one other member, as far as they were received; passed on to members that join later and missed them.
struct OpinionTable: Sendable {
    private struct Held: Sendable {
        var isUp: Bool
        var streak: UInt16
        var checkedAt: Duration
        /// When the member saw the backend come up.
        var upSince: Duration?
        var statedAt: Duration
        /// When the opinion came from the member itself; nil when it came in a state transfer.
        var heardAt: Duration?
    }

    private var held: [BackendKey: Held] = [:]

    var isEmpty: Bool { held.isEmpty }

    /// Takes in opinions.
    ///
    /// - Parameters:
    ///   - opinions: What the member says.
    ///   - now: The monotonic time.
    ///   - max: How many are kept.
    ///   - trust: For how long an opinion from the member itself is not replaced by these, which another member passed on; nil
    ///     when these come from the member itself, in order.
    /// - Returns: The opinions that were newer than the known ones.
    mutating func receive(_ opinions: [Opinion], now: Duration, max: Int, after trust: Duration?) -> [Opinion] {
        opinions.filter { opinion in
            let checkedAt = now - .milliseconds(Int64(opinion.ageMilliseconds))
            if let old = held[opinion.key] {
                if let trust {
                    // A state transfer may have taken seconds, which the ages in it do not include.
                    guard checkedAt > old.checkedAt, old.heardAt.map({ now - $0 > trust }) ?? true else { return false }
                }
            } else if held.count >= max {
                return false
            }
            held[opinion.key] = Held(
                isUp: opinion.isUp,
                streak: opinion.streak,
                checkedAt: checkedAt,
                upSince: opinion.upForMilliseconds.map { now - .milliseconds(Int64($0)) },
                statedAt: now,
                heardAt: trust == nil ? now : nil
            )
            return true
        }
    }

    /// The opinions that were stated lately, with their age of now, sorted by backend.
    ///
    /// - Parameters:
    ///   - now: The monotonic time.
    ///   - within: The longest time since an opinion was stated.
    /// - Returns: The opinions.
    func fresh(now: Duration, within: Duration) -> [Opinion] {
        held.filter { now - $0.value.statedAt <= within }.sorted { $0.key < $1.key }.map { key, held in
            Opinion(
                key: key,
                isUp: held.isUp,
                streak: held.streak,
                ageMilliseconds: UInt32(clamping: (now - held.checkedAt).wholeMilliseconds),
                upForMilliseconds: held.upSince.map { UInt32(clamping: (now - $0).wholeMilliseconds) }
            )
        }
    }

    /// Forgets opinions that were not stated for a while.
    mutating func forget(now: Duration, after age: Duration) {
        guard !held.isEmpty else { return }
        if held.contains(where: { now - $0.value.statedAt > age }) {
            held = held.filter { now - $0.value.statedAt <= age }
        }
    }
}
