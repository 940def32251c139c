import ArgumentParser
import Demo
import Terminal

/// `apus demo`: runs three nodes, imperfect backends and a load generator as processes on loopback.
struct DemoCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "demo",
        abstract: "Watch a cluster of three nodes balance real traffic over four backends on this machine.",
        discussion: """
            A weight is changed, a backend is drained, a node is killed and comes back; then the same traffic goes to \
            the same nodes without a cluster, to compare connection limits and balancing. This takes about 60 seconds.
            """
    )

    @Option(help: "Exit after this many seconds, with a summary.")
    var seconds: Int?

    func validate() throws {
        if let seconds, !(1...86_400).contains(seconds) {
            throw ValidationError("--seconds must be 1 to 86400, got \(seconds)")
        }
    }

    func run() throws {
        do {
            try Demo.run(seconds: seconds, clusterKey: KeygenCommand.generateClusterKey())
        } catch {
            // The error includes the failed process's multi-line log.
            Console.printErrors("apus: demo: \(error)".split(separator: "\n").map(String.init))
            throw ExitStatus.failed
        }
    }
}
