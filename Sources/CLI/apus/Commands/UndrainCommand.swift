import ArgumentParser
import Control
import Statistics
import Terminal

/// `apus undrain`: returns a drained backend to service on every node.
struct UndrainCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "undrain",
        abstract: "Resume sending traffic to a drained backend, on every node.",
        discussion: "In a pool with a health check, the backend must first pass a new check."
    )

    @OptionGroup var admin: AdminAddressOption

    @Argument(help: BackendArgument.help)
    var target: BackendArgument

    @OptionGroup var wait: WaitOptions<BackendIsUp>

    func run() throws {
        let command = BackendOverrideCommand(pool: target.pool, backend: target.backend, change: .drain(false))
        var present: [BackendArgument] = []
        let targets: [BackendArgument] = try admin.apply(command) { target, response in
            let isDrained: Bool = response.backend?.activeDrainOverride != nil
            let state: String =
                response.backend?.drainReason.map { "undrained, but it still drains itself (\($0))" } ?? "not draining"
            Console.print(
                "\(target): \(isDrained ? "still drained under another name; see apus overrides" : state)"
            )
            response.warnIfNotPersisted()
            if response.backend != nil { present.append(target) }
        }
        admin.warnOfUnreachableMembers()
        guard wait.isRequested else { return }
        let waiter: BackendWait = BackendWait(admin, timeout: wait.timeout)
        // The drain may have named the address of a backend that is now listed under its hostname.
        if present.isEmpty { present = target.matches(in: try admin.withClient { try $0.pools() }) }
        // A match may be a leftover drain whose backend no longer exists.
        for target in present.isEmpty ? targets : present { try waiter.untilUp(target, isAdded: false) }
    }
}
