/// How members share certificates; another part of the node reads and writes their contents, which gossip only carries.
///
/// A member with new certificates sends their hash to all; members with a different hash ask it for them over TCP. Members of
/// earlier releases are sent nothing of this.
extension GossipMachine {
    /// This node's certificates have changed: sends their hash to all.
    mutating func announceCertificates(_ digest: UInt64) {
        certificateDigest = digest
        broadcast(Self.encoded { $0.certificateDigest(digest) }, for: GossipProtocol.certificates)
    }

    /// Adds the hash to a message that is sent anyway, for members that missed the broadcast.
    func writeCertificateDigest(_ writer: inout PayloadWriter, for number: UInt8) {
        guard number >= GossipProtocol.certificates, let digest = certificateDigest else { return }
        writer.certificateDigest(digest)
    }

    /// Takes in the hash of another member's certificates.
    ///
    /// - Returns: Whether the message was valid.
    @discardableResult
    mutating func hearCertificateDigest(_ digest: UInt64?, of sender: MemberIdentity) -> Bool {
        guard let digest else { return false }
        effects.append(.certificateDigest(digest, of: sender))
        return true
    }

    mutating func askForCertificates(of name: String, _ question: [UInt8]) {
        var writer = PayloadWriter(limit: settings.transferMax)
        guard let slot = table.slot(of: name), slot > 0, table.entries[slot].isLiving, life == .running,
            understood(by: slot) >= GossipProtocol.certificates, writer.certificates(.certificateRequest, question)
        else { return effects.append(.certificates(nil, of: name)) }
        writer.member(ownRecord)
        if openExchange(.certificates(name), to: table.entries[slot].address, request: writer.bytes) == nil {
            effects.append(.certificates(nil, of: name))
        }
    }

    /// The payload of an answer; nil where this node gives none.
    func answer(_ certificates: [UInt8]?) -> [UInt8]? {
        var writer = PayloadWriter(limit: settings.transferMax)
        guard let certificates, writer.certificates(.certificateAnswer, certificates) else { return nil }
        writer.member(ownRecord)
        return writer.bytes
    }
}

extension PayloadWriter {
    fileprivate mutating func certificateDigest(_ digest: UInt64) {
        let mark = begin(.certificateDigest)
        fixed64(digest)
        end(mark)
    }

    /// Appends a question or an answer.
    ///
    /// - Returns: Whether there was room.
    fileprivate mutating func certificates(_ kind: MessageKind, _ bytes: [UInt8]) -> Bool {
        let mark = begin(kind)
        raw(bytes[...])
        return end(mark)
    }
}
