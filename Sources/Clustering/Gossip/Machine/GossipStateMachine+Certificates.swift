/// Certificate sharing, for which gossip only carries opaque bytes.
///
/// A member with new certificates broadcasts their hash, and members with a different hash fetch them over TCP.
extension GossipStateMachine {
    /// Broadcasts the hash of this node's certificates after a change.
    mutating func announceCertificates(_ digest: UInt64) {
        certificateDigest = digest
        broadcast(Self.encodeMessage { $0.writeCertificateDigest(digest) })
    }

    /// Piggybacks the certificate hash on a payload, for members that missed the broadcast.
    func writeCertificateDigest(_ writer: inout PayloadWriter) {
        if let certificateDigest { writer.writeCertificateDigest(certificateDigest) }
    }

    /// Handles another member's certificate hash and returns whether the message was valid.
    @discardableResult
    mutating func receiveCertificateDigest(_ digest: UInt64?, from sender: MemberIdentity) -> Bool {
        guard let digest else { return false }
        pendingEffects.append(.certificateDigest(digest, of: sender))
        return true
    }

    mutating func requestCertificates(fromMember name: String, request: [UInt8]) {
        var writer = PayloadWriter(maxBytes: settings.maxTCPPayloadBytes)
        guard let slot = memberTable.slot(ofMemberNamed: name), slot > 0, memberTable.entries[slot].isLive,
            lifecycle == .running, memberTable.entries[slot].acceptsQueries,
            writer.writeCertificateMessage(.certificateRequest, body: request)
        else { return pendingEffects.append(.certificates(nil, of: name)) }
        writer.writeMember(localRecord)
        if sendTCPRequest(.certificates(name), to: memberTable.entries[slot].address, request: writer.bytes) == nil {
            pendingEffects.append(.certificates(nil, of: name))
        }
    }

    /// Returns the certificate response payload, or nil if there is none.
    func encodeCertificateResponse(_ certificates: [UInt8]?) -> [UInt8]? {
        var writer = PayloadWriter(maxBytes: settings.maxTCPPayloadBytes)
        guard let certificates, writer.writeCertificateMessage(.certificateResponse, body: certificates) else {
            return nil
        }
        writer.writeMember(localRecord)
        return writer.bytes
    }
}

extension PayloadWriter {
    fileprivate mutating func writeCertificateDigest(_ digest: UInt64) {
        let mark = beginMessage(.certificateDigest)
        writeFixed64(digest)
        endMessage(startingAt: mark)
    }

    /// Appends a certificate request or response and returns whether it fit.
    fileprivate mutating func writeCertificateMessage(_ kind: MessageKind, body: [UInt8]) -> Bool {
        let mark = beginMessage(kind)
        writeBytes(body[...])
        return endMessage(startingAt: mark)
    }
}
