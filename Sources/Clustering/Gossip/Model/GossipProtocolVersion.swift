/// Gossip protocol versions, each of which includes all features of the lower ones.
///
/// A member announces its version with its load and with each state transfer. A new message kind takes the next
/// version. Members skip unknown kinds, so a feature that needs every member must check
/// ``ClusterView/minProtocolVersion``.
package enum GossipProtocolVersion {
    /// The lowest version that can be encoded.
    package static let first: UInt8 = 1
    /// The version that this node announces.
    package static let current: UInt8 = 14
}
