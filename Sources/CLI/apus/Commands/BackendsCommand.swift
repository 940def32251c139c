import ArgumentParser
import Control
import Statistics
import Terminal

/// `apus backend`: changes pool membership at runtime.
struct BackendsCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "backend",
        abstract: "Add or remove backends at runtime, on every node.",
        subcommands: [Add.self, Remove.self, List.self]
    )

    /// `apus backend add`: adds a backend to a pool at runtime.
    struct Add: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "add",
            abstract: "Add a backend to a pool, on every node.",
            discussion: "Adding a backend again replaces its weight and expiry."
        )

        @OptionGroup var admin: AdminAddressOption

        @Argument(help: "The pool.")
        var pool: String

        @Argument(help: "The backend's address: HOST:PORT, [IPv6]:PORT or unix:/path.")
        var address: String

        @Option(help: "The backend's weight, 0 to 256. Default: 1.")
        var weight: Int?

        @Option(help: "Remove the backend automatically after this time, such as 1h.")
        var expires: DurationArgument?

        @OptionGroup var wait: WaitOptions<BackendIsUp>

        func validate() throws {
            if pool.isEmpty { throw ValidationError("the pool's name is empty") }
            if let weight, !(0...256).contains(weight) {
                throw ValidationError("the weight must be 0 to 256, got \(weight)")
            }
        }

        func run() throws {
            let command = AddRemoveBackendCommand(
                pool: pool,
                backend: address,
                change: .add(weight: weight),
                expiresAfter: expires?.duration
            )
            let response = try admin.withClient { try $0.send(command) }
            let state = response.backendOverride?.weight.map { "added, weight \($0)" } ?? "in the pool as configured"
            Console.print("\(response.pool)/\(response.address): \(state)")
            response.printWarnings()
            admin.warnOfUnreachableMembers()
            response.warnOfOverrides()
            guard wait.isRequested else { return }
            if response.isKeptFromTraffic {
                throw ExitStatus.failure("\(response.pool)/\(response.address) was added, but gets no traffic")
            }
            let waiter: BackendWait = BackendWait(admin, timeout: wait.timeout)
            for target in response.targets { try waiter.untilUp(target, isAdded: true) }
        }
    }

    /// `apus backend remove`: removes a backend from a pool at runtime.
    struct Remove: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "remove",
            abstract: "Remove a backend from a pool, on every node.",
            discussion: "In-flight requests complete. A configured backend stays removed until it is added again."
        )

        @OptionGroup var admin: AdminAddressOption

        @Argument(help: "The pool.")
        var pool: String

        @Argument(help: "The backend's address, or its name.")
        var backend: String

        @Option(help: "Undo the removal of a configured backend after this time, such as 1h.")
        var expires: DurationArgument?

        @OptionGroup var wait: WaitOptions<BackendIsIdle>

        func validate() throws {
            if pool.isEmpty || backend.isEmpty { throw ValidationError("the pool and backend names must not be empty") }
        }

        func run() throws {
            let command = AddRemoveBackendCommand(
                pool: pool,
                backend: backend,
                change: .remove,
                expiresAfter: expires?.duration
            )
            let response: AddRemoveBackendResponse = try admin.withClient { client in
                do {
                    return try client.send(command)
                } catch AdminClientError.rejected(404, _)
                    where wait.isRequested && members(client).contains(where: { $0.state == .draining })
                {
                    // An earlier command has removed the backend, whose requests are still running.
                    return AddRemoveBackendResponse(pool: pool, address: backend, backendOverride: nil)
                }
            }
            Console.print("\(response.pool)/\(response.address): removed")
            if response.upCount == 0 { Console.warnOfNoBackend(in: pool) }
            response.printWarnings()
            response.warnOfOverrides()
            guard wait.isRequested else { return admin.warnOfUnreachableMembers() }
            let waiter: BackendWait = BackendWait(admin, timeout: wait.timeout)
            for target in response.targets { try waiter.untilGone(target) }
        }

        private func members(_ client: AdminClient) -> [BackendStatus.Member] {
            (try? client.status(ofBackend: backend, inPool: pool).members) ?? []
        }
    }

    /// `apus backend list`: lists the backends added or removed at runtime.
    struct List: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "List the backends added or removed at runtime."
        )

        @OptionGroup var admin: AdminAddressOption

        @Flag(help: "Print the response as JSON.")
        var json = false

        func run() throws {
            if json {
                Console.write(String(decoding: try admin.withClient { try $0.get("/v1/additions") }, as: UTF8.self))
            } else {
                for line in ReportFormatter.backendListOverrides(try admin.withClient { try $0.backendListOverrides() })
                {
                    Console.print(line)
                }
            }
        }
    }
}
