import Gossip
import TestSupport
import Testing

/// The samples as sealed by a release, in lines such as `ping 0 415055…` (name, seal kind, bytes).
struct RecordedPackets {
    private let security: GossipEncryptionMode
    private let lines: [String]

    /// Loads a release's sealed or insecure recordings.
    init(of release: Release, isSealed: Bool) throws {
        let security: GossipEncryptionMode = isSealed ? .sealed(try release.ring("cluster")) : .insecure
        let file = "packets/\(isSealed ? "sealed" : "insecure").txt"
        try release.record(try PacketSample.all.map { try Self.line($0, security) }, in: file)
        self.security = security
        self.lines = try release.lines(of: file)
    }

    /// The samples as the current code decrypts them.
    func opened() throws -> [PacketSample] {
        try self.lines.map { line in
            let words = line.split(separator: " ").map(String.init)
            let kind = try #require(UInt8(words[1]).flatMap(SealedMessageKind.init))
            let bytes = stride(from: 0, to: words[2].count, by: 2).compactMap {
                UInt8(words[2].dropFirst($0).prefix(2), radix: 16)
            }
            let opener = try SealingSupport.opener(SealingSupport.receiver, self.security)
            let opening =
                switch kind {
                case .packet: opener.packet(bytes)
                case .request: opener.request(bytes)
                case .response: opener.response(bytes, to: PacketSample.request)
                }
            return PacketSample(name: words[0], kind: kind, payload: try #require(opening.payload, "\(opening)"))
        }
    }

    /// The recorded lines that the current code would write differently.
    func changed() throws -> [String] {
        let today = try self.opened().map { try Self.line($0, self.security) }
        return self.lines.filter { !today.contains($0) }
    }

    private static func line(_ sample: PacketSample, _ security: GossipEncryptionMode) throws -> String {
        let sealer = try SealingSupport.sealer(PacketSample.sender, security)
        let bytes =
            switch sample.kind {
            case .packet: sealer.packet(sample.payload)
            case .request: sealer.request(sample.payload)?.frame
            case .response: sealer.response(sample.payload, to: PacketSample.request)
            }
        let digits = try #require(bytes).map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
        return "\(sample.name) \(sample.kind.rawValue) \(digits)"
    }
}

extension Release {
    /// The keys in a recorded key file.
    func ring(_ name: String) throws -> KeyRing {
        try ClusterKeyFile.parse(Array(self.text(of: "kept/\(name).key").utf8), fileName: name)
    }
}
