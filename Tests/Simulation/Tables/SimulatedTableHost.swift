import Base
import ClientLimits
import Routing
import SharedTables
import Statistics

/// A host that runs the real ban table, replica and store on a simulated network, disk and clock.
final class SimulatedTableHost: @unchecked Sendable {
    /// The state that a crash loses.
    struct Process {
        let bans: BanTable
        let replica: TableReplica
        var isSaveRequested = false
        var isProvisional = false
    }

    private struct Environment: TableReplicaEnvironment {
        unowned let host: SimulatedTableHost

        var localName: String { host.name }
        var peerNames: [String] { host.network.peers(of: host).map(\.name) }
        var now: UInt64 { host.now }
        var uptime: Duration { .milliseconds(host.network.time) }

        func sendRequest<Response: BinaryPackable & Sendable>(
            _ kind: ReplicationRequestKind,
            _ request: some BinaryPackable & Sendable,
            to members: [String]
        ) async -> [String: Response] {
            host.network.send(kind, BinaryPacker.encode(request), from: host, to: members)
                .compactMapValues { BinaryPacker.decode(Response.self, in: $0) }
        }

        func requestSave() { host.process?.isSaveRequested = true }

        func sleep(for duration: Duration) async throws {
            host.network.runDisks(for: duration)
            if host.process == nil { throw CancellationError() }
        }
    }

    let name: String
    let file = SimulatedTableFile()
    var process: Process?
    /// The milliseconds by which this host's clock is ahead.
    var clockOffset: UInt64 = 0
    /// The side of the partition.
    var side = 0
    private unowned let network: SimulatedTableNetwork

    init(name: String, network: SimulatedTableNetwork) { (self.name, self.network) = (name, network) }

    var now: UInt64 { network.time + clockOffset }

    /// Starts a new process from the file.
    func start() {
        file.hasLostPower = false
        let bans = BanTable(nodeName: name, seed: .random(in: 1 ... .max, using: &network.random))
        let store = SharedTablePersister(bans.clientBans, file: file)
        process = Process(bans: bans, replica: TableReplica(store, environment: Environment(host: self)))
        if store.restore(now: now) != nil { save() }
    }

    func save(compacting: Bool = false) {
        process?.isSaveRequested = false
        _ = process?.replica.persister.save(compacting: compacting, now: .zero)
        if file.hasLostPower { process = nil }
    }

    func respond(to topic: ReplicationRequestKind, _ request: [UInt8]) -> [UInt8]? {
        guard let process else { return nil }
        func handle<Request: BinaryPackable>(_ handler: (Request) -> some BinaryPackable) -> [UInt8]? {
            BinaryPacker.decode(Request.self, in: request).map { BinaryPacker.encode(handler($0)) }
        }
        switch topic {
        case .push: return handle(process.replica.handlePush)
        case .pull: return handle(process.replica.handlePull)
        case .lookup: return handle(process.bans.respondToPeerLookup)
        }
    }
}

/// Connects simulated hosts, and loses, delays and duplicates their messages.
final class SimulatedTableNetwork {
    var random: FastRandomGenerator
    var hosts: [SimulatedTableHost] = []
    /// The true time in milliseconds.
    var time: UInt64 = 1_800_000_000_000
    var isLossy = false
    private var delayedPushes: [(target: SimulatedTableHost, request: [UInt8])] = []

    init(seed: UInt64) { random = FastRandomGenerator(seed: seed) }

    func number(below limit: Int) -> Int { .random(in: 0..<limit, using: &random) }

    func pick<Element>(_ choices: [Element]) -> Element { choices[number(below: choices.count)] }

    func peers(of host: SimulatedTableHost) -> [SimulatedTableHost] {
        hosts.filter { $0 !== host && $0.process != nil && $0.side == host.side }
    }

    func send(_ topic: ReplicationRequestKind, _ request: [UInt8], from sender: SimulatedTableHost, to names: [String])
        -> [String:
        [UInt8]]
    {
        var responses: [String: [UInt8]] = [:]
        for target in peers(of: sender) where names.contains(target.name) {
            if isLossy, topic == .push, number(below: 3) == 0 { delayedPushes.append((target, request)) }
            if isLossy, number(below: 3) == 0 { continue }
            let response = target.respond(to: topic, request)
            if !isLossy || number(below: 4) > 0 { responses[target.name] = response }
        }
        return responses
    }

    func deliverDelayedPush() {
        guard !delayedPushes.isEmpty else { return }
        let push = delayedPushes.remove(at: number(below: delayedPushes.count))
        _ = push.target.respond(to: .push, push.request)
    }

    /// Advances time, during which some of the requested saves finish.
    func runDisks(for duration: Duration) {
        time += UInt64(duration / .milliseconds(1))
        for host in hosts where host.process?.isSaveRequested == true && number(below: 3) > 0 { host.save() }
    }
}
