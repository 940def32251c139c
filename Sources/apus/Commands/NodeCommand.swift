import ArgumentParser
import Control
import Terminal

/// `apus node`: drains or undrains a whole node.
struct NodeCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "node",
        abstract: "Drain or undrain a node.",
        subcommands: [Drain.self, Undrain.self]
    )

    /// `apus node drain`: marks the node unready while it finishes in-flight work.
    struct Drain: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "drain",
            abstract: "Mark a node unready, so that the layer 4 load balancer sends it no new traffic."
        )

        @OptionGroup var admin: AdminOption

        func run() throws {
            let status = try admin.withClient { try $0.setNodeDrain(true) }
            Console.print("\(status.name): draining, \(status.inFlight) in flight")
        }
    }

    /// `apus node undrain`.
    struct Undrain: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "undrain",
            abstract: "Return a drained node to service."
        )

        @OptionGroup var admin: AdminOption

        func run() throws {
            let status = try admin.withClient { try $0.setNodeDrain(false) }
            Console.print("\(status.name): \(status.ready ? "ready" : "not ready")")
        }
    }
}
