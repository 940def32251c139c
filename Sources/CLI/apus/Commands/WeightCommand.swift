import ArgumentParser
import Control
import Statistics
import Terminal

/// `apus weight`: overrides a backend's weight on every node.
struct WeightCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "weight",
        abstract: "Set a backend's weight, on every node."
    )

    @OptionGroup var admin: AdminAddressOption

    @Argument(help: BackendArgument.help)
    var target: BackendArgument

    @Argument(help: "The weight, 0 to 256; 0 receives no traffic.")
    var weight: Int?

    @Flag(help: "Return to the configured weight.")
    var reset = false

    @Option(help: "Return to the configured weight automatically after this time, such as 1h.")
    var expires: DurationArgument?

    @Flag(help: "Keep the weight even if the backend temporarily leaves service discovery.")
    var keep = false

    func validate() throws {
        if keep, reset || expires != nil { throw ValidationError("--keep requires a weight and excludes --expires") }
        switch (weight, reset) {
        case (nil, false): throw ValidationError("a weight or --reset is needed")
        case (.some, true): throw ValidationError("a weight and --reset are mutually exclusive")
        case (let weight?, false) where !(0...256).contains(weight):
            throw ValidationError("the weight must be 0 to 256, got \(weight)")
        case (nil, true) where expires != nil: throw ValidationError("--expires requires a weight")
        default: break
        }
    }

    func run() throws {
        let command = BackendOverrideCommand(
            pool: target.pool,
            backend: target.backend,
            change: .weight(weight),
            expiresAfter: expires?.duration,
            survivesDiscoveryRemoval: keep
        )
        try admin.apply(command) { target, response in
            Console.print(
                "\(target): \(response.backend.map { "weight \($0.weight)" } ?? "the backend no longer exists")"
            )
            response.printOverrideExpiryNote()
            response.warnIfNotPersisted()
        }
        admin.warnOfUnreachableMembers()
    }
}
