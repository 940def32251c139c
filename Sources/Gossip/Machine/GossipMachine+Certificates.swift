/// Certificate sharing, for which gossip only carries opaque bytes.
///
/// A member with new certificates broadcasts their hash, and members with a different hash fetch them over TCP. Older
/// releases are not sent these messages.
extension GossipMachine {
    /// Broadcasts the hash of this node's certificates after a change.
    mutating func announceCertificates(_ digest: UInt64) {
        certificateDigest = digest
        broadcast(Self.encoded { $0.certificateDigest(digest) }, for: GossipProtocol.certificates)
    }

    /// Piggybacks the certificate hash on a payload, for members that missed the broadcast.
    func writeCertificateDigest(_ writer: inout PayloadWriter, for number: UInt8) {
        guard number >= GossipProtocol.certificates, let digest = certificateDigest else { return }
        writer.certificateDigest(digest)
    }

    /// Handles another member's certificate hash and returns whether the message was valid.
    @discardableResult
    mutating func receiveCertificateDigest(_ digest: UInt64?, of sender: MemberIdentity) -> Bool {
        guard let digest else { return false }
        effects.append(.certificateDigest(digest, of: sender))
        return true
    }

    mutating func requestCertificates(of name: String, _ request: [UInt8]) {
        var writer = PayloadWriter(limit: settings.maxTransferBytes)
        guard let slot = table.slot(of: name), slot > 0, table.entries[slot].isLive, lifecycle == .running,
            supportedProtocol(by: slot) >= GossipProtocol.certificates,
            writer.certificates(.certificateRequest, request)
        else { return effects.append(.certificates(nil, of: name)) }
        writer.member(localRecord)
        if sendTCPRequest(.certificates(name), to: table.entries[slot].address, request: writer.bytes) == nil {
            effects.append(.certificates(nil, of: name))
        }
    }

    /// Returns the certificate response payload, or nil if there is none.
    func certificateResponse(_ certificates: [UInt8]?) -> [UInt8]? {
        var writer = PayloadWriter(limit: settings.maxTransferBytes)
        guard let certificates, writer.certificates(.certificateResponse, certificates) else { return nil }
        writer.member(localRecord)
        return writer.bytes
    }
}

extension PayloadWriter {
    fileprivate mutating func certificateDigest(_ digest: UInt64) {
        let mark = beginMessage(.certificateDigest)
        writeFixed64(digest)
        end(mark)
    }

    /// Appends a certificate request or response and returns whether it fit.
    fileprivate mutating func certificates(_ kind: MessageKind, _ bytes: [UInt8]) -> Bool {
        let mark = beginMessage(kind)
        writeBytes(bytes[...])
        return end(mark)
    }
}
