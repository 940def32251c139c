import ArgumentParser
import Control
import Glibc
import Terminal

/// `apus node`: drains or undrains a node, or all instances of its host.
struct NodeCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "node",
        abstract: "Drain or undrain a node or its host.",
        subcommands: [Drain.self, Undrain.self]
    )

    /// The time within which all instances of a host must have noticed a drain or an undrain.
    private static let drainPropagationTimeout = Duration.seconds(10)

    /// Polls the host until it meets a condition.
    ///
    /// Exits with 1 if the drain or undrain is reversed meanwhile, or at the timeout, after printing `timeoutMessage` and
    /// what the host is waiting for.
    private static func waitForHostState(
        at admin: AdminAddressOption,
        drained: Bool,
        timeout: Duration? = drainPropagationTimeout,
        timeoutMessage: String,
        until condition: (HostStatus) -> Bool
    ) throws {
        let start = ContinuousClock.now
        while let status = try admin.withClient({ try $0.status() }).host, status.drained == drained {
            if condition(status) { return }
            if let timeout, .now - start >= timeout {
                Console.printError("apus: \(timeoutMessage)")
                for reason in status.pendingReasons ?? [] { Console.printError("  \(reason)") }
                throw ExitStatus.failed
            }
            usleep(100_000)
        }
        Console.printError(drained ? "apus: the host is no longer drained" : "apus: the host was drained again")
        throw ExitStatus.failed
    }

    /// `apus node drain`: marks the node unready while it finishes in-flight work.
    struct Drain: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "drain",
            abstract: "Mark a node unready, so that the layer 4 load balancer sends it no new traffic."
        )

        @OptionGroup var admin: AdminAddressOption

        @Flag(help: "Drain all instances of the node's host; the drain survives restarts.")
        var host = false

        @OptionGroup var wait: WaitOptions<HostIsIdle>

        func validate() throws {
            if wait.isRequested, !host { throw ValidationError("--wait requires --host") }
        }

        func run() throws {
            let status = try admin.withClient { try $0.setNodeDrain(true, isHostWide: host) }
            if host { return try awaitHostDrain(of: status.name) }
            Console.print("\(status.name): draining, \(status.inFlight) in flight")
            if status.host?.ready == true {
                Console.printError(
                    "apus: another instance keeps the host ready; to drain all instances, run 'apus node drain --host'"
                )
            } else if status.instanceNumber != nil, status.host?.drained == false {
                Console.printError(
                    "apus: this instance is drained until it restarts; for a drain that survives restarts, run 'apus node drain --host'"
                )
            }
        }

        private func awaitHostDrain(of name: String) throws {
            try NodeCommand.waitForHostState(
                at: admin,
                drained: true,
                timeoutMessage:
                    "another instance keeps the host ready; each instance needs the same node.state_directory",
                until: { !$0.ready }
            )
            Console.print("\(name): all instances of the host are draining")
            guard wait.isRequested else { return }
            try NodeCommand.waitForHostState(
                at: admin,
                drained: true,
                timeout: wait.timeout?.duration,
                timeoutMessage: "the host is not idle yet; it stays drained",
                until: \.idle
            )
            Console.print("\(name): the host has no clients and is safe to power off")
        }
    }

    /// `apus node undrain`.
    struct Undrain: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "undrain",
            abstract: "Return a drained node to service."
        )

        @OptionGroup var admin: AdminAddressOption

        @Flag(help: "Undrain all instances on the node's host.")
        var host = false

        func run() throws {
            let status = try admin.withClient { try $0.setNodeDrain(false, isHostWide: host) }
            if host {
                try NodeCommand.waitForHostState(
                    at: admin,
                    drained: false,
                    timeoutMessage: "not every instance has applied the undrain",
                    until: { $0.pendingReasons == nil }
                )
            }
            Console.print("\(status.name): \(status.ready ? "ready" : "not ready")")
            if status.host?.drained == true {
                Console.printError("apus: the host is still drained; run apus node undrain --host")
            }
        }
    }
}
