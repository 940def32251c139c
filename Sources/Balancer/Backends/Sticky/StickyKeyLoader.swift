package import ApusConfiguration
package import Gossip

/// Loads the sticky cookie keys of all pools, by pool name.
///
/// Called at startup and on each reload. It may block, and throws if a key file is invalid.
package typealias StickyKeyLoader = @Sendable (Configuration) throws -> [String: KeyRing]
