package import ApusConfiguration
import NIOConcurrencyHelpers
import Rollouts

/// Loads a node's configuration from the host's local file and the shared revision that it should serve.
package final class SharedConfiguration: Sendable {
    /// A blocking function that loads the host's configuration file merged with a rolled-out fragment.
    package typealias Load = @Sendable (SharedFragment?, HostInfo) throws(InvalidConfigurationError) -> Configuration

    /// The shared revision selected on this host.
    struct Selection: Sendable {
        /// The rolled-out revision, or nil if the node uses only its local configuration file.
        var revision: Revision?
        var fragment: SharedFragment?
        /// The configuration as last served, so that a rollback works even if the local file has changed since.
        var lastServedConfiguration: Configuration?
    }

    /// The configuration at startup.
    package let initialConfiguration: Configuration
    /// The errors that prevented restoring the previously served revision, if any.
    package let restoreErrors: [String]
    let history: RolloutHistory
    let load: Load
    let selection: NIOLockedValueBox<Selection>

    /// Restores the revision that the node served before it restarted.
    ///
    /// Blocks.
    ///
    /// - Parameters:
    ///   - local: The configuration from the host's file alone.
    ///   - instance: The node's instance number on its host.
    ///   - load: Reads that file again.
    package init(_ local: Configuration, instance: Int?, load: @escaping Load) {
        let store = RolloutStore(of: local, node: Node.name(local.node.name, instance: instance))
        (self.history, self.load) = (store?.readHistory() ?? RolloutHistory(), load)
        var (selection, first, errors) = (Selection(), local, [String]())
        let revisions = [
            self.history.current?.revision(for: local.node.host ?? Node.hostName()), self.history.current?.baseRevision,
        ]
        for case let revision? in revisions where selection.revision == nil {
            do throws(InvalidConfigurationError) {
                guard let packed = store?.readBundle(revision.hash),
                    let fragment = try store?.unpack(packed, hash: revision.hash)
                else { continue }
                first = try load(fragment, HostInfo())
                selection = Selection(revision: revision, fragment: fragment)
            } catch {
                errors += error.lines
            }
        }
        (self.selection, self.initialConfiguration, self.restoreErrors) = (NIOLockedValueBox(selection), first, errors)
    }

    /// Returns the configuration to apply on a reload.
    @Sendable package func read() throws(InvalidConfigurationError) -> Configuration {
        let selection = self.selection.withLockedValue { $0 }
        if let lastServedConfiguration = selection.lastServedConfiguration { return lastServedConfiguration }
        return try self.load(selection.fragment, HostInfo())
    }
}
