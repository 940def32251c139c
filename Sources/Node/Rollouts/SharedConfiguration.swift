package import ApusConfiguration
import NIOConcurrencyHelpers
import Rollouts

/// Reads a node's configuration: the host's own file, with the shared part that the node is to serve.
package final class SharedConfiguration: Sendable {
    /// Reads the host's file with a part, for what is known of the host; blocks.
    package typealias Load = @Sendable (SharedPart?, SharedHost) throws(BadConfiguration) -> Configuration

    /// A shared configuration as this host has it.
    struct Choice: Sendable {
        /// Nil for the host's file alone.
        var edition: Edition?
        var part: SharedPart?
        /// As it was last served: a node has to be able to go back, whatever has been done to the host's file since.
        var former: Configuration?
    }

    /// What the node starts with.
    package let first: Configuration
    /// Why that is not what the node had before; empty where it is.
    package let errors: [String]
    let book: RolloutBook
    let load: Load
    let choice: NIOLockedValueBox<Choice>

    /// Finds what a node has served before its start; blocks.
    ///
    /// - Parameters:
    ///   - own: The host's file alone.
    ///   - instance: The node's number among those on its host.
    ///   - load: Reads that file anew.
    package init(_ own: Configuration, instance: Int?, load: @escaping Load) {
        let store = RolloutStore(of: own, node: Node.name(own.node.name, instance: instance))
        (self.book, self.load) = (store?.readBook() ?? RolloutBook(), load)
        var (choice, first, errors) = (Choice(), own, [String]())
        let editions = [self.book.current?.edition(for: own.node.host ?? Node.hostName()), self.book.current?.base]
        for case let edition? in editions where choice.edition == nil {
            do throws(BadConfiguration) {
                guard let packed = store?.readBundle(edition.hash),
                    let part = try store?.unpack(packed, hash: edition.hash)
                else { continue }
                first = try load(part, SharedHost())
                choice = Choice(edition: edition, part: part)
            } catch {
                errors += error.lines
            }
        }
        (self.choice, self.first, self.errors) = (NIOLockedValueBox(choice), first, errors)
    }

    /// The configuration for a reload.
    @Sendable package func read() throws(BadConfiguration) -> Configuration {
        let choice = self.choice.withLockedValue { $0 }
        if let former = choice.former { return former }
        return try self.load(choice.part, SharedHost())
    }
}
