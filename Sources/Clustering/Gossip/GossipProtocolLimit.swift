/// A fixed limit of the gossip protocol; the raw value is its name in the log.
package enum GossipProtocolLimit: String, Sendable {
    case members
    case overrides
    case additions
    case nameLength = "pool or backend name length"
    case healthReports = "health reports"
    case relayedLoad = "relayed load"
    case transferSize = "state transfer size"
}
