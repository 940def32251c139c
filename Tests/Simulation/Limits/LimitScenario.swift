import Balancing
import Base

/// A cluster, a workload and at most one fault for ``LimitSimulation``; times are in seconds.
struct LimitScenario {
    enum Fault: CaseIterable {
        /// Nodes drain, leave and rejoin, and re-register their limits as in a reload.
        case rollingRestart
        case crash, pause, partition
        /// One node's packets are lost, but it receives all others.
        case oneWayLoss
    }

    struct Stalls {
        var stopped = 0.08
        var running = 0.02
        /// The fraction by which each of these times varies in both directions.
        var jitter = 0.0
        var start = 0.5
        var count = Int.max
    }

    var seed: UInt64 = 1
    var nodes = 3
    var backends = 4
    var limit = 1
    var requestDuration = 0.2
    /// The offered load as a fraction of all slots.
    var load = 0.9
    /// The fraction of requests that go to the last node before the rest is spread.
    var skew = 0.0
    /// The fraction of requests that cannot use the first backend, like retries.
    var retryShare = 0.0
    var roundTrip = 0.001
    var loss = 0.0
    var duration = 10.0
    var fault: Fault?
    var faultyNode = 0
    var faultDuration = 2.0
    /// The round trip between the last node and the others, if it is in another region.
    var farRoundTrip: Double?
    /// The node that stalls, and gets its part of the requests nevertheless.
    var throttledNode: Int?
    var stalls = Stalls()
    /// A node that gets no requests.
    var idleNode: Int?
    /// Whether the last node's packets to the coordinator are lost, while the others still relay its load reports.
    var hasBrokenLink = false
    /// The time until which only the last node gets requests.
    var headStart = 0.0
    /// The time after which clients leave the queue.
    var patience = Double.infinity
    var isNewestFirst = false
    /// A node that serves the newest request first even if the others do not.
    var newestFirstNode: Int?
    /// The fraction of requests that have the `urgent` one of ``priorities``.
    var urgentShare = 0.0
    var priorities: (urgent: QueuePriority, other: QueuePriority) = (.normal, .normal)
    /// Whether the last node gets all urgent requests and no others.
    var isUrgentTrafficApart = false
    /// Whether each node has its own names for the backends.
    var hasDifferentNames = false
    /// Whether the nodes form no cluster.
    var isIndependent = false

    static func random(seed: UInt64) -> LimitScenario {
        var random = FastRandomGenerator(seed: seed)
        func one<Value>(of values: Value...) -> Value { values[random.nextIntBelow(values.count)] }
        var scenario = LimitScenario(seed: seed, nodes: one(of: 2, 3, 5, 8), backends: one(of: 1, 2, 6))
        scenario.limit = one(of: 1, 1, 2, 5, 20)
        scenario.requestDuration = max(one(of: 0.02, 0.1, 0.3), Double(scenario.backends * scenario.limit) / 300)
        (scenario.load, scenario.skew) = (one(of: 0.2, 0.7, 1.05), one(of: 0, 0.8))
        (scenario.roundTrip, scenario.loss) = (one(of: 0.0002, 0.002), one(of: 0, 0.05))
        scenario.retryShare = scenario.backends > 1 ? one(of: 0, 0.2) : 0
        scenario.fault = one(of: nil, .rollingRestart, .rollingRestart, .crash, .pause, .partition, .oneWayLoss)
        (scenario.faultyNode, scenario.faultDuration) = (one(of: 0, 1), one(of: 0.3, 1.5, 4))
        scenario.urgentShare = one(of: 0, 0.3)
        scenario.priorities = (one(of: .high, .normal), one(of: .normal, .low))
        return scenario
    }
}
