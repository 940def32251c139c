/// A gossip payload that tells a restarted node that its epoch (process start time) is too low to be accepted.
///
/// Members remember the latest epoch of each node name, even after purging the member, and drop packets with an earlier
/// one. A node that restarts with its clock set back would therefore be silently ignored. This payload reports the
/// remembered process as having left, so the node can reclaim its name with a higher epoch.
package enum StaleProcessEpochNotice {
    /// Builds the payload.
    ///
    /// - Parameters:
    ///   - latestIdentity: The node's identity with the latest known epoch.
    ///   - address: The node's current address.
    ///   - maxSize: The size of the node's packet, which the response must not exceed.
    /// - Returns: The payload, or nil if it does not fit.
    package static func payload(latestIdentity: MemberIdentity, at address: PeerAddress, maxSize: Int) -> [UInt8]? {
        var writer = PayloadWriter(maxBytes: max(1, maxSize))
        let metadata = MemberMetadata(host: "", zone: "", version: "")
        let record = MemberRecord(
            identity: latestIdentity,
            incarnation: 0,
            state: .left,
            address: address,
            metadata: metadata
        )
        return writer.writeMember(record) ? writer.bytes : nil
    }
}

/// A padding-only payload that is processed in place of a packet from an outdated process of a member.
///
/// The packet's content must be ignored, but its sender may need a response to learn that a newer process now uses its
/// node name.
package enum PaddingOnlyPayload {
    /// Returns a payload that contains only padding, sized like the original packet so that the response may be equally
    /// long.
    ///
    /// It always includes the version byte.
    package static func payload(size: Int) -> [UInt8] {
        var writer = PayloadWriter(maxBytes: max(1, size))
        writer.pad(to: size)
        return writer.bytes
    }
}
