/// Notifies a node that its name was already seen with a later epoch, after that member record has been purged.
///
/// Each process that runs under a node name has a distinct epoch. Members eventually purge dead members, but keep the
/// latest epoch of each name and drop packets with an earlier one. A node that restarts with its clock behind that
/// epoch would be silently ignored. This payload marks the later process as left, so the node can reclaim its name with
/// a higher epoch.
package enum StaleEpochPayload {
    /// Builds the payload.
    ///
    /// - Parameters:
    ///   - newest: The node's identity with the latest known epoch.
    ///   - address: The node's current address.
    ///   - size: The size of the node's packet, which the response must not exceed.
    /// - Returns: The payload, or nil if it does not fit.
    package static func bytes(newest: MemberIdentity, at address: PeerAddress, size: Int) -> [UInt8]? {
        var writer = PayloadWriter(limit: max(1, size))
        let metadata = MemberMetadata(host: "", zone: "", version: "")
        let record = MemberRecord(identity: newest, incarnation: 0, state: .left, address: address, metadata: metadata)
        return writer.member(record) ? writer.bytes : nil
    }
}

/// An empty payload that replaces a packet whose content must be ignored but which may still need a response.
///
/// The runner substitutes it for an authentic packet with a stale epoch, whose sender may need to learn that a later
/// process has its name.
package enum PaddingPayload {
    /// Returns a payload padded to `size`, the original packet's size, so that the response may be equally long.
    ///
    /// It has at least the version byte.
    package static func bytes(size: Int) -> [UInt8] {
        var writer = PayloadWriter(limit: max(1, size))
        writer.pad(to: size)
        return writer.bytes
    }
}
