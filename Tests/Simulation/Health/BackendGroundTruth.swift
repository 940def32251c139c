import Base

@testable import Gossip

/// The ground truth of backend health and reachability, which simulated nodes learn only through checks and requests.
struct BackendGroundTruth: Sendable {
    /// A backend's pool and index.
    struct BackendID: Hashable, Sendable, CustomStringConvertible {
        var pool: Int
        var backend: Int

        var description: String { "backend \(backend) of pool \(pool)" }
    }

    /// The response to a check or a request.
    enum Response: Sendable {
        /// An immediate healthy response.
        case good
        /// An error or a refused connection, at once.
        case bad
        /// No response, so that the check or the request reaches its timeout.
        case none
    }

    /// A fault that changes the responses which some hosts get from some backends.
    struct Fault: Sendable {
        /// The ID used to end the fault.
        var number = 0
        /// The affected hosts; nil for all.
        var hosts: Set<Int>?
        /// The affected backends; nil for all.
        var backendIDs: Set<BackendID>?
        var response = Response.bad
        /// Whether requests are affected too.
        ///
        /// A wrong `health_check` port affects only checks.
        var isForRequests = true
        /// The share of checks and requests that it affects.
        var share = 1.0

        func affects(_ host: Int, _ backendID: BackendID) -> Bool {
            hosts?.contains(host) ?? true && backendIDs?.contains(backendID) ?? true
        }
    }

    /// All backends.
    let backendIDs: [BackendID]
    var faults: [Fault] = []

    /// - Parameter pools: The number of backends by pool.
    init(pools: [Int]) {
        backendIDs = pools.indices.flatMap { pool in (0..<pools[pool]).map { BackendID(pool: pool, backend: $0) } }
    }

    /// The response that a host gets.
    func response(_ backendID: BackendID, to host: Int, isCheck: Bool, using random: inout SeededRandomGenerator)
        -> Response
    {
        for fault in faults where fault.affects(host, backendID) && (isCheck || fault.isForRequests) {
            if fault.share >= 1 || random.nextFraction() < fault.share { return fault.response }
        }
        return .good
    }

    /// Whether a host gets healthy responses, apart from random loss.
    func isGood(_ host: Int, _ backendID: BackendID) -> Bool {
        !faults.contains { $0.share >= 1 && $0.affects(host, backendID) }
    }

    /// Whether all of a host's requests reach a backend.
    func reaches(_ host: Int, _ backendID: BackendID) -> Bool {
        !faults.contains { $0.isForRequests && $0.affects(host, backendID) }
    }

    /// Whether a backend is completely unreachable from a host.
    func isCut(_ host: Int, _ backendID: BackendID) -> Bool {
        faults.contains { $0.isForRequests && $0.share >= 1 && $0.affects(host, backendID) }
    }

    /// Whether a backend is unreachable from every host.
    func isDead(_ backendID: BackendID) -> Bool {
        faults.contains {
            $0.hosts == nil && $0.isForRequests && $0.share >= 1 && $0.backendIDs?.contains(backendID) ?? true
        }
    }

    /// Whether all of a host's checks and requests succeed.
    func isSteady(_ host: Int, _ backendID: BackendID) -> Bool {
        !faults.contains { $0.affects(host, backendID) }
    }
}

/// Something that happens to backends, or between them and some hosts.
struct BackendChange: Sendable {
    var name: String
    var apply: @Sendable (inout BackendGroundTruth) -> Void

    /// A fault begins.
    static func begin(_ fault: BackendGroundTruth.Fault, _ name: String) -> Self {
        BackendChange(name: "\(name): \(fault)") { $0.faults.append(fault) }
    }

    /// A fault ends.
    static func end(_ number: Int) -> Self {
        BackendChange(name: "fault \(number) ends") { $0.faults.removeAll { $0.number == number } }
    }

    /// All faults end.
    static let endAll = BackendChange(name: "all faults end") { $0.faults = [] }
}
