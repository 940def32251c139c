import TestSupport

@testable import Gossip

/// A sample packet or transfer.
///
/// Together, the samples cover every message kind and field.
struct PacketSample: Equatable {
    static let sender = MemberIdentity(name: "lb-1", epoch: 1_700_000_000_123)
    /// The request to which sample responses are bound.
    static let request = SealedMessageID(sender: MemberIdentity(name: "lb-2", epoch: 1_700_000_000_456), counter: 7)

    var name: String
    var kind: SealedMessageKind
    var payload: [UInt8]

    static let all: [PacketSample] =
        [
            sample("ping") {
                $0.writePing(Ping(sequence: 1 << 40, target: target, wantsMemberRecord: true))
                $0.writeMember(record(.alive))
                $0.pad(to: 160)
            },
            sample("ping-request") {
                $0.writePingRequest(PingRequest(sequence: 9, target: target, waitMilliseconds: 250))
            },
            sample("answers") {
                $0.writeProbeResponse(.ack, sequence: 7)
                $0.writeProbeResponse(.nack, sequence: 8)
                $0.writeDigest(
                    GossipStateDigest(membersHash: 0x0102_0304_0506_0708, overridesHash: .max),
                    isResponse: true
                )
            },
            sample("news") {
                for state in [MemberState.suspect, .dead, .left] { $0.writeMember(record(state)) }
                for backendOverride in overrides { $0.override(backendOverride) }
            },
            sample("load") { $0.writeLoadReport(load) },
            sample("idle-load") { $0.writeLoadReport(LoadReportMessage(sequence: 1)) },
            sample("relayed-load") {
                $0.writeRelayedLoadReport(origin: request.sender, body: body { $0.writeLoadReport(load) })
            },
            sample("state-request", .request) { state(.stateRequest, &$0) },
            sample("state-answer", .response) { state(.stateResponse, &$0) },
            sample("stream-ping", .request) { $0.writeTCPPing(target) },
            sample("stream-answer", .response) {
                let mark = $0.beginMessage(.streamAck)
                $0.endMessage(startingAt: mark)
                $0.writeMember(record(.alive))
            },
            sample("additions") {
                $0.writeBackendOverride(
                    backendOverride(.presence, 3, expiry: 1_800_000_000_000),
                    wallMilliseconds: 1_700_000_000_000
                )
                $0.writeBackendOverride(backendOverride(.presence, BackendOverride.removedFromPoolValue))
                $0.writeBackendOverride(backendOverride(.presence, nil))
                $0.writeDigest(GossipStateDigest(membersHash: 1, overridesHash: 2, additionsHash: 3), isResponse: false)
            },
            sample("second-address") {
                var member = record(.left)
                member.alternateAddresses = [GossipTestNetwork.address(4)]
                member.isTCPBlocked = true
                $0.writeMember(member)
            },
            sample("client-counts") {
                var part = LoadReportMessage(sequence: 2)
                part.report.clientCounts = [
                    LoadReport.ClientCount(key: ConnectionLimitClientID(rawValue: 5), count: 300, wantsPeerCounts: true)
                ]
                $0.writeLoadReport(part)
            },
            sample("path-request", .request) {
                $0.writeConnectivityRequest(ConnectivityRequest(surveyID: 11, memberNameHashes: [12, 13]))
            },
            sample("path-response", .response) {
                $0.writeConnectivityResponse(ConnectivityResponse(isFinished: true, entries: paths))
            },
            sample("name-request", .request) {
                for kind in PeerServiceDiscoveryResult.Query.Kind.allCases {
                    $0.writeServiceDiscoveryRequest(PeerServiceDiscoveryResult.Query(kind, of: "app.example"))
                }
            },
            sample("name-response", .response) {
                $0.writeServiceDiscoveryResponse(
                    names,
                    to: PeerServiceDiscoveryResult.Query(.services, of: "app.example")
                )
            },
            opaque("certificate-digest", .packet, .certificateDigest),
            opaque("certificate-request", .request, .certificateRequest),
            opaque("certificate-response", .response, .certificateResponse),
            opaque("inquiry", .request, .peerQuery),
            opaque("inquiry-response", .response, .peerQueryResponse),
        ] + dataPlane.map { PacketSample(name: $0.key, kind: .packet, payload: $0.value.payload) }

    private static let dataPlane: KeyValuePairs<String, DataPlanePeerMessage> = [
        "slot-claims": .claims(slots(ConnectionSlotClaim(fields: [21, 300, 23, 24, 25, 26, 1 << 40, 1]))),
        "slot-grants": .grants(slots(ConnectionSlotGrant(fields: [31, 32, 300, 1, 35, 1 << 40, 0]))),
        "count-update": .countUpdate(sequence: 78, [.init(key: BackendKey(rawValue: 1 << 63), inFlight: 300)]),
        "outcomes": .outcomes([.init(key: BackendKey(rawValue: 8), successes: 300, failures: 2)]),
        "timed-outcomes": .outcomes([timedOutcomes]),
        "overload": .overload(PoolKey(rawValue: 1 << 63)),
        "server-claims": .claims(slots(ConnectionSlotClaim(fields: [21, 300, 23, 24, 25, 26, 27, 0]), serverKey: 400)),
        "slow-member-grants": .grants(slots(ConnectionSlotGrant(fields: [31, 32, 300, 0, 35, 36, 2]), serverKey: 400)),
        "priority-claims": .claims(slots(ConnectionSlotClaim(fields: [21, 300, 23, 24, 25, 26, 27, 0]), priority: 1)),
    ]

    private static var timedOutcomes: DataPlanePeerMessage.BackendOutcomeCounts {
        var counts = DataPlanePeerMessage.BackendOutcomeCounts(
            key: BackendKey(rawValue: 8),
            successes: 300,
            failures: 2
        )
        (counts.timeCount, counts.timeMean, counts.timeVariance) = (290, 9_000, 250)
        return counts
    }

    private static func slots<Record>(_ record: Record, serverKey: Int = 0, priority: Int = 0) -> ConnectionSlotMessage<
        Record
    > {
        var message = ConnectionSlotMessage<Record>()
        (message.memberSessionID, message.coordinatorSessionID) = (1, 2)
        (message.sentAtMicroseconds, message.echoedSentAtMicroseconds, message.echoDelayMicroseconds) = (1 << 40, 4, 5)
        (message.acknowledgedClaimOrGrantSequence, message.prerequisiteClaimOrGrantSequence) = (6, 7)
        (message.senderLatestClaimOrGrantSequence, message.membershipHash, message.unreachableMemberCount) = (9, 10, 11)
        message.entries = [.init(version: 8, limitKey: .max, record: record)]
        message.entries[0].record.serverKey = serverKey
        message.entries[0].record.priority = priority
        return message
    }

    /// A message whose body gossip passes to another module without interpreting it.
    private static func opaque(_ name: String, _ kind: SealedMessageKind, _ message: MessageKind) -> PacketSample {
        sample(name, kind) {
            let mark = $0.beginMessage(message)
            $0.writeFixed64(0x0102_0304_0506_0708)
            $0.endMessage(startingAt: mark)
        }
    }

    private static func sample(
        _ name: String,
        _ kind: SealedMessageKind = .packet,
        _ write: (inout PayloadWriter) -> Void
    ) -> PacketSample {
        PacketSample(name: name, kind: kind, payload: .payload(write))
    }

    private static let target = Ping.Target(nameHash: 0x1122_3344_5566_7788, epoch: 1_700_000_000_456)

    private static func record(_ state: MemberState) -> MemberRecord {
        let isAccused = state == .suspect || state == .dead
        let other = PeerAddress(bytes: [0x20, 0x01, 0x0D, 0xB8] + [UInt8](repeating: 1, count: 12), port: 7_947)
        var record = MemberRecord(
            identity: isAccused ? request.sender : sender,
            incarnation: 300,
            state: state,
            address: isAccused ? other ?? GossipTestNetwork.address(2) : GossipTestNetwork.address(3),
            metadata: MemberMetadata(
                host: "h",
                instance: 2,
                zone: "z",
                version: "1.0",
                isReady: true,
                isDraining: !isAccused
            ),
            accuserHash: isAccused ? 0xDEAD_BEEF_0123_4567 : 0,
            ageSeconds: state == .dead ? 70_000 : 0
        )
        if !isAccused { record.metadata.configurationDigest = 0x0102_0304_0506_0708 }
        return record
    }

    private static let overrides = [
        backendOverride(.weight, 256, expiry: 1_800_000_000_000), backendOverride(.weight, nil),
        backendOverride(.drain, 1),
    ]

    private static func backendOverride(_ property: BackendOverride.Property, _ value: UInt32?, expiry: UInt64? = nil)
        -> BackendOverride
    {
        BackendOverride(
            subject: BackendOverride.Subject(
                pool: "web",
                backend: value == nil ? "a/b%20c" : "[::1]:80",
                property: property
            ),
            value: value,
            time: HybridTime(milliseconds: 1_700_000_000_000, counter: 3),
            originNodeName: "lb-1",
            expiry: expiry
        )
    }

    private static let paths: [ConnectivityResponse.Entry] = [
        ConnectivityResponse.Entry(
            nameHash: 12,
            result: ConnectivityResult(isUDPReachable: true, isTCPReachable: false)
        ),
        ConnectivityResponse.Entry(nameHash: 13, result: ConnectivityResult(isUDPReachable: nil, isTCPReachable: true)),
    ]

    private static let names = PeerServiceDiscoveryResult(
        age: .milliseconds(1_500),
        addresses: [[192, 0, 2, 1], [UInt8](repeating: 1, count: 16)],
        services: [
            PeerServiceDiscoveryResult.SRVEntry(
                target: "a.test",
                port: 80,
                priority: 1,
                weight: 2,
                addresses: [[10, 0, 0, 1]]
            )
        ],
        backendListBody: Array("10.0.0.2:80".utf8)
    )

    private static let healthReports = [
        HealthReport(
            key: BackendKey(rawValue: 8),
            isUp: true,
            consecutiveResults: 9,
            ageMilliseconds: 10,
            upForMilliseconds: 11
        ),
        HealthReport(key: BackendKey(rawValue: .max), isUp: false, consecutiveResults: .max, ageMilliseconds: .max),
    ]

    private static let load: LoadReportMessage = {
        var report = LoadReport(
            backendCounts: [.init(key: BackendKey(rawValue: 1 << 63), inFlight: 300)],
            poolRates: [.init(key: PoolKey(rawValue: 3), milliPicksPerSecond: 1_500)],
            inFlight: 5,
            sharedSocketConnections: 6,
            acceptCounter: .max
        )
        report.rateLimitUsage = [.init(key: RateLimitBucketID(rawValue: 4), refillMicroseconds: 1 << 40)]
        return LoadReportMessage(sequence: 77, wantsRelay: true, report: report, healthReports: healthReports)
    }()

    /// A member's full state, as `GossipStateMachine.state` encodes it.
    private static func state(_ kind: MessageKind, _ writer: inout PayloadWriter) {
        writer.writeStateTransferHeader(kind, flags: StateTransferContentFlags.all.rawValue)
        for state in [MemberState.alive, .suspect] { writer.writeMember(record(state)) }
        for backendOverride in overrides { writer.override(backendOverride) }
        _ = writer.writeHealthReports(healthReports, of: sender)
    }

    /// The body of a message.
    private static func body(_ write: (inout PayloadWriter) -> Void) -> [UInt8] {
        var reader = PayloadReader(.payload(write))
        _ = reader?.nextMessageKind()
        return reader?.currentMessageBody ?? []
    }
}
