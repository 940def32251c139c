import Balancing
import Base

/// A strategy by which one node of a cluster chooses backends; the interface through which an evaluation compares strategies.
///
/// The evaluation drives a policy with a virtual clock and a virtual network. Times are seconds on that clock; backends
/// and members are numbered from 0.
protocol DispatchPolicy {
    /// Picks a backend and increments its in-flight count.
    ///
    /// Returns nil if all weights are 0.
    mutating func pick(random: inout FastRandomGenerator, at now: Double) -> Int?

    /// Completes a request that was in flight for `hold` seconds.
    mutating func complete(_ backend: Int, hold: Double, at now: Double)

    /// Returns the report that the node sends to all others, once every gossip interval.
    mutating func publish(at now: Double) -> PublishedLoad

    /// Applies another member's report.
    mutating func receive(_ load: PublishedLoad, from member: Int, at now: Double)

    /// Runs periodic work, every few milliseconds, that is too expensive for each pick.
    mutating func refresh(at now: Double)

    /// Sets the live members, including this node, and drops the reports of all others.
    mutating func setMembers(_ live: [Int], at now: Double)

    /// Sets the backends' weights; 0 for one that is down or has not joined yet.
    mutating func setWeights(_ weights: [Int], at now: Double)
}

/// What a node publishes about its own load.
struct PublishedLoad: Sendable {
    /// The node's in-flight count at each backend.
    var inFlight: [Int]
    /// The node's smoothed requests per second.
    var arrivalRate: Double
}
