import TestTraits
import Testing

@testable import Gossip
@testable import Harness

@Suite("Starting beside an outdated member", .sockets)
struct OutdatedSeedTests {
    /// Responds to a gossip request, which may be a join or a probe, as a member of release 0.6.0.
    private static func respond(on connection: BackendConnection, as identity: MemberIdentity, at address: PeerAddress)
        throws
    {
        let length = try connection.stream.read(4).reduce(0) { $0 << 8 | Int($1) }
        let header = try SealedMessageHeader.parse(connection.stream.read(length)).header
        var writer = PayloadWriter(maxBytes: 1_000)
        _ = writer.append(message: [MessageKind.stateResponse.rawValue, 2, 0, 14])
        writer.writeMember(
            MemberRecord(
                identity: identity,
                incarnation: 0,
                state: .alive,
                address: address,
                metadata: .init(host: "h", version: "0.6.0")
            )
        )
        var encryptor = GossipPacketEncryptor(
            localIdentity: identity,
            cluster: "apus",
            security: .insecure,
            maxTransferBytes: 1_000
        )
        let request = SealedMessageID(sender: header.sender, counter: header.nonceCounter)
        let frame = encryptor.sealResponse(writer.bytes, to: request) ?? []
        try connection.send([0, 0, UInt8(frame.count >> 8), UInt8(frame.count & 0xFF)] + frame)
    }

    @Test("a node names the member and the upgrade step, and is unready until that member stops")
    func waitsForUpgrade() async throws {
        let problem = "member old runs 0.6.0; upgrade it to 0.7.0 first"
        let address = Monitor<PeerAddress?>(nil)
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        // A busy machine may let the node give up on its seed, so any of several starts may show it.
        for _ in 0..<10 {
            let seed = try Backend { connection in
                guard let address = address.now else { return }
                try Self.respond(on: connection, as: MemberIdentity(name: "old", epoch: 1), at: address)
            }
            defer { seed.stop() }
            if case .ip(_, let port) = seed.endpoint {
                address.update { $0 = PeerAddress(bytes: [127, 0, 0, 1], port: UInt16(port)) }
            }
            let sections = """
                cluster: {address: '127.0.0.1:0', insecure: true, join: ['\(seed.address)'], join_timeout: 10m}
                admin: {address: 'unix:\(directory.path)/admin.sock'}
                """
            let didWait = try await serve(try Backend.responding(), rest: sections) { node in
                try node.warnings.wait("the outdated member") { $0.contains { $0.contains(problem) } }
                let readiness = try await node.admin("/readyz")
                let metrics = try await node.admin("/metrics").text
                seed.stop()
                try await node.untilReady()
                return readiness.status == 503 && readiness.text.contains(problem)
                    && metrics.contains(#"apus_cluster_blocked_members{reason="old_protocol"} 1"#)
            }
            if didWait { return }
        }
        Issue.record("the node did not wait for the outdated member")
    }
}
