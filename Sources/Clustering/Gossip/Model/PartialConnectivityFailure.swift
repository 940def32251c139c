/// A kind of traffic that does not get through between two members, though other kinds do.
package enum PartialConnectivityFailure: Sendable, Hashable, CaseIterable {
    /// TCP connections fail while UDP works, as with a firewall.
    case tcpBlocked
    /// Full packets are lost while small ones arrive: a link on the path has a smaller MTU than both ends assume.
    case largePacketsLost
    /// Nothing can be sent: all addresses of the member are of an IP version that this node's socket does not have.
    case ipVersionMismatch
}
