package import ApusConfiguration
import NIOConcurrencyHelpers
import Rollouts

/// Loads a node's configuration from the host's local file and the shared revision that it should serve.
package final class SharedConfiguration: Sendable {
    /// Loads the host's file together with a shared fragment.
    ///
    /// Blocks.
    package typealias Load = @Sendable (SharedFragment?, HostInfo) throws(InvalidConfigurationError) -> Configuration

    /// The shared revision selected on this host.
    struct Selection: Sendable {
        /// Nil if only the local file is served.
        var edition: Revision?
        var part: SharedFragment?
        /// The configuration as last served, so that a rollback works even if the local file has changed since.
        var former: Configuration?
    }

    /// The configuration at startup.
    package let first: Configuration
    /// The errors that prevented restoring the previously served revision, if any.
    package let errors: [String]
    let book: RolloutHistory
    let load: Load
    let choice: NIOLockedValueBox<Selection>

    /// Restores the revision that the node served before it restarted.
    ///
    /// Blocks.
    ///
    /// - Parameters:
    ///   - local: The configuration from the host's file alone.
    ///   - instance: The node's instance number on its host.
    ///   - load: Reads that file again.
    package init(_ own: Configuration, instance: Int?, load: @escaping Load) {
        let store = RolloutStore(of: own, node: Node.name(own.node.name, instance: instance))
        (self.book, self.load) = (store?.readBook() ?? RolloutHistory(), load)
        var (choice, first, errors) = (Selection(), own, [String]())
        let editions = [self.book.current?.edition(for: own.node.host ?? Node.hostName()), self.book.current?.base]
        for case let edition? in editions where choice.edition == nil {
            do throws(InvalidConfigurationError) {
                guard let packed = store?.readBundle(edition.hash),
                    let part = try store?.unpack(packed, hash: edition.hash)
                else { continue }
                first = try load(part, HostInfo())
                choice = Selection(edition: edition, part: part)
            } catch {
                errors += error.lines
            }
        }
        (self.choice, self.first, self.errors) = (NIOLockedValueBox(choice), first, errors)
    }

    /// The configuration for a reload.
    @Sendable package func read() throws(InvalidConfigurationError) -> Configuration {
        let choice = self.choice.withLockedValue { $0 }
        if let former = choice.former { return former }
        return try self.load(choice.part, HostInfo())
    }
}
