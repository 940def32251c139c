import ArgumentParser

/// `--wait` and `--timeout`, for a command that can wait until its change has taken effect.
struct WaitOptions<Goal: WaitGoal>: ParsableArguments {
    @Flag(name: .customLong("wait"), help: ArgumentHelp(Goal.help))
    var isRequested: Bool = false

    @Option(help: "Give up waiting after this time, such as 2m, and exit with 1; the change stays in effect.")
    var timeout: DurationArgument?

    func validate() throws {
        if timeout != nil, !isRequested { throw ValidationError("--timeout requires --wait") }
    }
}

/// The condition that `--wait` waits for.
protocol WaitGoal: SendableMetatype {
    static var help: String { get }
}

enum BackendIsUp: WaitGoal {
    static let help: String = "Wait until the backend is up on every reachable node, by default for at most 5m."
}

enum BackendIsIdle: WaitGoal {
    static let help: String =
        "Wait until the backend has nothing in flight on any node; exit with 1 if a member is unreachable."
}

enum HostIsIdle: WaitGoal {
    static let help: String = "Wait until the host has no clients and is safe to power off; requires --host."
}
