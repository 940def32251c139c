import ApusConfiguration
import ArgumentParser
import Base
import Control
import Terminal

/// The `--admin` option, with helpers for calling that node's admin API.
struct AdminAddressOption: ParsableArguments {
    @Option(
        name: .customLong("admin"),
        help: """
            The node's admin address: HOST:PORT, [IPv6]:PORT or unix:/path. Default: this host's first running instance, \
            at unix:/run/apus/admin.sock, admin-2.sock and so on, or else at 127.0.0.1:9901 and the following ports.
            """,
        transform: { text in
            guard let endpoint = Endpoint(text: text) else {
                throw ValidationError("must be HOST:PORT, [IPv6]:PORT or unix:/path, got '\(text)'")
            }
            return endpoint
        }
    )
    var given: Endpoint?

    @OptionGroup var token: TokenFileOption

    /// The `--admin` address, or else that of this host's preferred instance.
    var endpoint: Endpoint {
        self.given.map { OwnerToken.address(named: $0) ?? $0 } ?? LocalInstanceFinder().preferred
    }

    /// Calls the admin API.
    ///
    /// On failure, prints the error and exits with 69 if the node is unreachable, otherwise with 1.
    ///
    /// `timeout` applies to connecting and to each read.
    func withClient<Value>(timeout: Duration = .seconds(5), _ body: (AdminClient) throws -> Value) throws -> Value {
        do {
            return try body(client(timeout: timeout))
        } catch let error as AdminClientError {
            Console.printError("apus: \(error)")
            if case .unreachable = error { throw ExitStatus.unreachable }
            throw ExitStatus.failed
        }
    }

    /// Creates an admin API client, or prints the error and exits with 1 if the token file is invalid.
    func client(at instance: Endpoint? = nil, timeout: Duration = .seconds(5)) throws -> AdminClient {
        let endpoint = instance ?? self.endpoint
        do {
            return AdminClient(
                endpoint: endpoint,
                timeout: timeout,
                token: try token.token(for: endpoint),
                prefersOwnerToken: token.namedPath == nil
            )
        } catch {
            Console.printError("apus: \(error)")
            throw ExitStatus.failed
        }
    }
}
