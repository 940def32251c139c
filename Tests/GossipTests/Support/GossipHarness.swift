import Base
import TestSupport

@testable import Gossip

/// A decoded gossip message.
enum DecodedGossipMessage: Equatable {
    case ping(Ping)
    case ack(UInt64)
    case nack(UInt64)
    case pingRequest(PingRequest)
    case member(MemberRecord)
    case override(BackendOverride)
    case addition(BackendOverride)
    case load(LoadReportMessage)
    case relayedLoad(MemberIdentity, LoadReportMessage)
    case digest(GossipStateDigest, isResponse: Bool)
    case stateRequest(StateTransferContentFlags)
    case stateResponse(StateTransferContentFlags)
    case streamPing(Ping.Target)
    case streamAck
    case healthReports(MemberIdentity, [HealthReport])
    case pathRequest(ConnectivityRequest)
    case pathResponse(ConnectivityResponse)
    case nameRequest(PeerServiceDiscoveryResult.Query)
    case nameResponse(PeerServiceDiscoveryResult.Query, PeerServiceDiscoveryResult)
    case certificateDigest(UInt64)
    case certificates([UInt8], isResponse: Bool)
    case peerQuery([UInt8], isResponse: Bool)
    case padding(Int)
    case unreadable(UInt8)

    /// All messages of a payload.
    static func all(_ payload: [UInt8]) -> [DecodedGossipMessage] {
        guard var reader = PayloadReader(payload) else { return [] }
        var messages: [DecodedGossipMessage] = []
        while let kind = reader.nextMessageKind() { messages.append(read(kind, &reader) ?? .unreadable(kind)) }
        return messages
    }

    private static func read(_ number: UInt8, _ reader: inout PayloadReader) -> DecodedGossipMessage? {
        guard let kind = MessageKind(rawValue: number) else { return nil }
        switch kind {
        case .padding: return .padding(reader.remainingByteCount)
        case .ping: return reader.readPing().map(DecodedGossipMessage.ping)
        case .ack: return reader.readVarint().map(DecodedGossipMessage.ack)
        case .nack: return reader.readVarint().map(DecodedGossipMessage.nack)
        case .pingRequest: return reader.readPingRequest().map(DecodedGossipMessage.pingRequest)
        case .member:
            return reader.readMemberHead().flatMap { reader.readMember(after: $0) }.map(DecodedGossipMessage.member)
        case .override: return reader.override().map(DecodedGossipMessage.override)
        case .addition: return reader.readBackendOverride(.addition).map(DecodedGossipMessage.addition)
        case .load: return reader.readLoadReport().map(DecodedGossipMessage.load)
        case .relayedLoad:
            guard let identity = reader.readIdentity(), let part = reader.readLoadReport() else { return nil }
            return .relayedLoad(identity, part)
        case .digest: return reader.readDigest().map { .digest($0.digest, isResponse: $0.isResponse) }
        case .stateRequest: return reader.readByte().map { .stateRequest(StateTransferContentFlags(rawValue: $0)) }
        case .stateResponse: return reader.readByte().map { .stateResponse(StateTransferContentFlags(rawValue: $0)) }
        case .streamPing: return reader.readTarget().map(DecodedGossipMessage.streamPing)
        case .streamAck: return .streamAck
        case .healthReports:
            guard let identity = reader.readIdentity(), let healthReports = reader.readHealthReports() else {
                return nil
            }
            return .healthReports(identity, healthReports)
        case .pathRequest: return reader.readConnectivityRequest().map(DecodedGossipMessage.pathRequest)
        case .pathResponse: return reader.readConnectivityResponse().map(DecodedGossipMessage.pathResponse)
        case .nameRequest: return reader.readServiceDiscoveryQuery().map(DecodedGossipMessage.nameRequest)
        case .nameResponse:
            guard let query = reader.readServiceDiscoveryQuery(), let list = reader.readServiceDiscoveryResult()
            else { return nil }
            return .nameResponse(query, list)
        case .peerQueryID, .slotClaims, .slotGrants, .countUpdate, .outcomes, .overload: return nil
        case .peerQuery, .peerQueryResponse:
            return .peerQuery(reader.currentMessageBody, isResponse: kind == .peerQueryResponse)
        case .certificateDigest: return reader.readFixed64().map(DecodedGossipMessage.certificateDigest)
        case .certificateRequest, .certificateResponse:
            return .certificates(reader.currentMessageBody, isResponse: kind == .certificateResponse)
        }
    }

    var ping: Ping? { if case .ping(let ping) = self { ping } else { nil } }
    var ack: UInt64? { if case .ack(let sequence) = self { sequence } else { nil } }
    var member: MemberRecord? { if case .member(let record) = self { record } else { nil } }
    var backendOverride: BackendOverride? {
        if case .override(let backendOverride) = self { backendOverride } else { nil }
    }
    var addition: BackendOverride? { if case .addition(let addition) = self { addition } else { nil } }
    var isStreamPing: Bool { if case .streamPing = self { true } else { false } }
    var load: LoadReportMessage? { if case .load(let part) = self { part } else { nil } }
}

extension [UInt8] {
    /// A payload that a test writes.
    static func payload(limit: Int = 4 << 20, _ write: (inout PayloadWriter) -> Void) -> [UInt8] {
        var writer = PayloadWriter(maxBytes: limit)
        write(&writer)
        return writer.bytes
    }
}

extension PayloadWriter {
    /// Appends an override about a weight or a drain.
    @discardableResult
    mutating func override(_ backendOverride: BackendOverride, wall: UInt64? = nil) -> Bool {
        self.writeBackendOverride(backendOverride, wallMilliseconds: wall)
    }
}

extension PayloadReader {
    /// Reads an override about a weight or a drain.
    mutating func override(wall: UInt64? = nil) -> BackendOverride? {
        readBackendOverride(.override, wallMilliseconds: wall)
    }
}

/// Drives one gossip machine, with the test acting as all other members and the clock.
struct GossipHarness {
    static let wallStart: UInt64 = 1_700_000_000_000
    static let own = MemberIdentity(name: "own", epoch: wallStart)

    var machine: GossipStateMachine
    var now = Duration.zero
    /// The wall clock's offset from its start time plus the elapsed time.
    var wallOffset: Int64 = 0
    var wake: Duration?
    /// All effects so far, except for timers.
    var recorded: [GossipEffect] = []

    /// The default settings, without link checks (tested separately) or the discovery timeout.
    static let settings: GossipSettings = {
        var settings = GossipSettings()
        settings.linkCheckInterval = .seconds(1 << 40)
        settings.peerDiscoveryTimeout = .zero
        return settings
    }()

    init(
        settings: GossipSettings = GossipHarness.settings,
        metadata: MemberMetadata = MemberMetadata(host: "h"),
        seed: UInt64 = 7
    ) {
        machine = GossipStateMachine(
            localIdentity: Self.own,
            address: Self.address(0),
            metadata: metadata,
            settings: settings,
            seed: seed
        )
    }

    /// A machine that has started and knows the members `m1` to `m<count>`, all alive.
    static func running(
        _ count: Int,
        settings: GossipSettings = GossipHarness.settings,
        seeds: [PeerAddress] = [],
        seed: UInt64 = 7
    ) -> GossipHarness {
        var harness = GossipHarness(settings: settings, seed: seed)
        harness.step(.start(seeds: seeds))
        for index in 0..<count { harness.deliver(index + 1) { $0.writeMember(record(index + 1)) } }
        harness.recorded = []
        return harness
    }

    /// A running machine whose members have announced these protocol versions; nil stands for none yet.
    static func running(announcing numbers: UInt8?...) -> GossipHarness {
        var harness = running(numbers.count)
        for case (let index, let number?) in numbers.enumerated() {
            harness.deliver(index + 1) { $0.writeLoadReport(LoadReportMessage(protocolNumber: number, sequence: 1)) }
        }
        harness.recorded = []
        return harness
    }

    static func address(_ index: Int) -> PeerAddress { GossipTestNetwork.address(index) }
    static func identity(_ index: Int) -> MemberIdentity { MemberIdentity(name: "m\(index)", epoch: wallStart) }
    static func target(_ index: Int) -> Ping.Target {
        Ping.Target(nameHash: HashMixer.hash("m\(index)"), epoch: wallStart)
    }
    static var ownTarget: Ping.Target { Ping.Target(nameHash: HashMixer.hash("own"), epoch: wallStart) }

    /// A record of the member `m<index>`.
    static func record(
        _ index: Int,
        _ state: MemberState = .alive,
        _ incarnation: UInt64 = 0,
        accuser: Int? = nil,
        epoch: UInt64 = 0
    ) -> MemberRecord {
        MemberRecord(
            identity: MemberIdentity(name: "m\(index)", epoch: wallStart + epoch),
            incarnation: incarnation,
            state: state,
            address: address(index),
            metadata: MemberMetadata(host: "h\(index)"),
            accuserHash: accuser.map { HashMixer.hash("m\($0)") } ?? 0
        )
    }

    var moment: GossipTime {
        let wall = Int64(Self.wallStart) + Int64(now.wholeMilliseconds) + wallOffset
        return GossipTime(monotonic: now, wallMilliseconds: UInt64(max(0, wall)))
    }

    /// Sends one event to the machine.
    @discardableResult
    mutating func step(_ event: GossipEvent) -> [GossipEffect] {
        track(machine.step(now: moment, event: event))
    }

    /// Delivers a packet of `m<index>`.
    @discardableResult
    mutating func deliver(
        _ index: Int,
        from source: PeerAddress? = nil,
        epoch: UInt64 = 0,
        _ write: (inout PayloadWriter) -> Void
    ) -> [GossipEffect] {
        let sender = MemberIdentity(name: "m\(index)", epoch: Self.wallStart + epoch)
        let payload = [UInt8].payload(write)
        return step(.packet(payload: payload, sender: sender, source: source ?? Self.address(index)))
    }

    /// Delivers a request of `m<index>` over TCP.
    mutating func sendRequest(
        _ index: Int,
        epoch: UInt64 = 0,
        _ write: (inout PayloadWriter) -> Void
    ) -> (response: [DecodedGossipMessage]?, effects: [GossipEffect]) {
        let sender = MemberIdentity(name: "m\(index)", epoch: Self.wallStart + epoch)
        let (response, effects) = machine.respond(now: moment, request: .payload(write), sender: sender)
        return (response.map(DecodedGossipMessage.all), track(effects))
    }

    /// Advances time, firing timers until `duration` passes or an effect satisfies `isOver`, and returns the effects.
    @discardableResult
    mutating func advance(_ duration: Duration, until isOver: (GossipEffect) -> Bool = { _ in false }) -> [GossipEffect]
    {
        let end = now + duration
        var effects: [GossipEffect] = []
        while let next = wake, next <= end {
            now = max(now, next)
            wake = nil
            let more = step(.timer)
            effects += more
            if more.contains(where: isOver) { return effects }
        }
        now = end
        return effects
    }

    private mutating func track(_ effects: [GossipEffect]) -> [GossipEffect] {
        var rest: [GossipEffect] = []
        for effect in effects {
            if case .wake(let at) = effect { wake = at } else { rest.append(effect) }
        }
        recorded += rest
        return rest
    }

    /// The state of `m<index>` as the machine sees it.
    func state(_ index: Int) -> MemberState? {
        machine.memberTable.slot(ofMemberNamed: "m\(index)").map { machine.memberTable.entries[$0].state }
    }
    func incarnation(_ index: Int) -> UInt64? {
        machine.memberTable.slot(ofMemberNamed: "m\(index)").map { machine.memberTable.entries[$0].incarnation }
    }
}

extension [GossipEffect] {
    /// The messages that were sent to an address.
    func sent(to address: PeerAddress) -> [DecodedGossipMessage] {
        flatMap { effect -> [DecodedGossipMessage] in
            if case .send(let payload, address) = effect { DecodedGossipMessage.all(payload) } else { [] }
        }
    }
    /// The messages that were sent to `m<index>`.
    func sent(to index: Int) -> [DecodedGossipMessage] { sent(to: GossipHarness.address(index)) }
    /// The addresses that packets were sent to, in order.
    var destinations: [PeerAddress] {
        compactMap { if case .send(_, let address) = $0 { address } else { nil } }
    }
    /// Sizes of the payloads sent.
    var sizes: [Int] { compactMap { if case .send(let payload, _) = $0 { payload.count } else { nil } } }
    /// All messages that were sent.
    var messages: [DecodedGossipMessage] {
        flatMap { effect -> [DecodedGossipMessage] in
            if case .send(let payload, _) = effect { DecodedGossipMessage.all(payload) } else { [] }
        }
    }
    var exchanges: [(id: UInt64, to: PeerAddress, request: [DecodedGossipMessage])] {
        compactMap {
            if case .exchange(let id, let to, let request) = $0 {
                (id, to, DecodedGossipMessage.all(request))
            } else {
                nil
            }
        }
    }
    var notes: [GossipLogEvent] { compactMap { if case .log(let note) = $0 { note } else { nil } } }
    var views: [ClusterView] { compactMap { if case .publish(let view) = $0 { view } else { nil } } }
    var gone: [MemberIdentity] { compactMap { if case .memberGone(let identity) = $0 { identity } else { nil } } }
    var kept: [[BackendOverride]] {
        compactMap { if case .persistOverrides(let overrides) = $0 { overrides } else { nil } }
    }
    var healthReports: [MemberIdentity: [HealthReport]] {
        reduce(into: [:]) { if case .healthReports(let from, let list) = $1 { $0[from, default: []] += list } }
    }
    var loads: [(from: MemberIdentity, report: LoadReport)] {
        compactMap { if case .load(let from, let report) = $0 { (from, report) } else { nil } }
    }
}

extension GossipEffect {
    /// Whether the effect starts a TCP exchange.
    var isExchange: Bool { if case .exchange = self { true } else { false } }
}
