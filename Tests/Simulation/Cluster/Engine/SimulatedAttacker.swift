import Base

@testable import Gossip

/// A simulated non-member attacker that observes some of the packets.
struct SimulatedAttacker {
    enum Kind: CaseIterable, Sendable {
        /// Random bytes.
        case noise
        /// Packets of members, with some bits changed or the end cut off.
        case damaged
        /// Packets of members, sent to their receivers again from another address.
        case replayed
        /// Packets that are empty, oversized or of another version.
        case odd
        /// Well-formed messages from nonexistent members, in an insecure cluster.
        case forged
    }

    private static let memory = 64
    static let address = SimulatedHost.address(249 * 250)

    var isWatching = false
    private var watched: [(datagram: Datagram, host: Int)] = []
    private var count = 0
    private var random: SeededRandomGenerator

    init(seed: UInt64) {
        random = SeededRandomGenerator(seed: seed ^ 0xA77A_C4E4)
    }

    /// Records a packet that the attacker observes.
    mutating func watch(_ datagram: Datagram, to host: Int) {
        count += 1
        if watched.count < Self.memory {
            watched.append((datagram, host))
        } else {
            watched[count % Self.memory] = (datagram, host)
        }
    }

    /// Generates a packet and its destination host, or nil if no packet has been observed yet.
    mutating func packet(_ kind: Kind, hosts: Int, isSealed: Bool, wall: UInt64) -> (datagram: Datagram, host: Int)? {
        var datagram = Datagram(
            bytes: [],
            sender: MemberIdentity(
                name: "x\(random.nextIntBelow(40))",
                epoch: wall &- UInt64(random.nextIntBelow(10_000))
            ),
            source: Self.address,
            isJunk: true
        )
        var host = random.nextIntBelow(hosts)
        switch kind {
        case .noise:
            datagram.bytes = (0..<random.nextIntBelow(1_200)).map { _ in UInt8(truncatingIfNeeded: random.next()) }
            if random.nextIntBelow(2) == 0 {
                datagram.bytes.replaceSubrange(..<0, with: isSealed ? Array("APUS".utf8) : [1])
            }
        case .damaged:
            guard let seen = seen() else { return nil }
            (datagram.bytes, host) = (seen.datagram.bytes, seen.host)
            if random.nextIntBelow(3) == 0 { datagram.source = seen.datagram.source }
            for _ in 0...random.nextIntBelow(3) where !datagram.bytes.isEmpty {
                datagram.bytes[random.nextIntBelow(datagram.bytes.count)] ^= UInt8(1 << random.nextIntBelow(8))
            }
            if random.nextIntBelow(3) == 0 { datagram.bytes.removeLast(random.nextIntBelow(datagram.bytes.count + 1)) }
        case .replayed:
            guard let seen = seen() else { return nil }
            (datagram.bytes, host, datagram.sender) = (seen.datagram.bytes, seen.host, seen.datagram.sender)
        case .odd:
            let size = [0, 1, 27, 1_201, 1_600][random.nextIntBelow(5)]
            datagram.bytes = [UInt8](repeating: 0xFF, count: size)
        case .forged: datagram.bytes = forgedPayload(of: datagram.sender)
        }
        return (datagram, host)
    }

    private mutating func seen() -> (datagram: Datagram, host: Int)? {
        watched.isEmpty ? nil : watched[random.nextIntBelow(watched.count)]
    }

    /// Forges member records, overrides and load reports with random values.
    private mutating func forgedPayload(of sender: MemberIdentity) -> [UInt8] {
        var writer = PayloadWriter(maxBytes: 1_100)
        for _ in 0...random.nextIntBelow(6) {
            let unknownMember = MemberIdentity(name: "x\(random.nextIntBelow(3_000))", epoch: sender.epoch)
            let record = MemberRecord(
                identity: random.nextIntBelow(2) == 0 ? sender : unknownMember,
                incarnation: random.next() >> UInt64(16 + random.nextIntBelow(48)),
                state: MemberState.allCases[random.nextIntBelow(4)],
                address: SimulatedHost.address(1_000 + random.nextIntBelow(5_000)),
                metadata: MemberMetadata(host: "x"),
                accuserHash: random.next(),
                ageSeconds: UInt64(random.nextIntBelow(100_000))
            )
            writer.writeMember(record)
            let subject = BackendOverride.Subject(
                pool: "x\(random.nextIntBelow(5_000))",
                backend: "x",
                property: .weight
            )
            let time = HybridTime(milliseconds: random.next() >> 17, counter: 0)
            writer.writeBackendOverride(BackendOverride(subject: subject, value: nil, time: time, originNodeName: "x"))
            writer.writePing(Ping(sequence: random.next(), target: .anyNode, wantsMemberRecord: true))
            var part = LoadReportMessage(sequence: random.next(), wantsRelay: random.nextIntBelow(2) == 0)
            part.report.backendCounts = [.init(key: BackendKey(rawValue: random.next()), inFlight: 1)]
            part.healthReports = [
                HealthReport(
                    key: BackendKey(rawValue: random.next()),
                    isUp: true,
                    consecutiveResults: 1,
                    ageMilliseconds: 0
                )
            ]
            writer.writeLoadReport(part)
            writer.writeDigest(
                GossipStateDigest(membersHash: random.next(), overridesHash: random.next()),
                isResponse: false
            )
        }
        return writer.bytes
    }
}

extension ClusterSimulation {
    /// Sends a burst of attacker packets.
    func injectJunk(_ kind: SimulatedAttacker.Kind, _ count: Int) {
        guard attack.isWatching else {
            attack.isWatching = true
            return
        }
        if !scenario.isSealed { checker.isHostile = true }
        for index in 0..<count {
            let wall = Self.wallStart + UInt64(now / 1_000)
            guard
                let (datagram, host) = attack.packet(
                    kind,
                    hosts: hosts.count,
                    isSealed: scenario.isSealed,
                    wall: wall
                )
            else { return }
            statistics.junk += 1
            // Delay replays so that they do not overtake the original.
            let delay: Int64 = kind == .replayed ? 400_000 : 100
            queue.add(.datagram(datagram, host: host), at: now + delay + Int64(index) * 20)
        }
    }
}
