import ApusConfiguration
import ArgumentParser
import Control
import Glibc
import Node
import Terminal

/// The `--admin` option, with helpers for calling that node's admin API.
struct AdminOption: ParsableArguments {
    @Option(
        name: .customLong("admin"),
        help: """
            The node's admin address: HOST:PORT, [IPv6]:PORT or unix:/path. Default: unix:/run/apus/admin.sock, where the \
            packaged node listens, if that exists, else 127.0.0.1:9901.
            """,
        transform: { text in
            guard let endpoint = Endpoint(text: text) else {
                throw ValidationError("must be HOST:PORT, [IPv6]:PORT or unix:/path, got '\(text)'")
            }
            return endpoint
        }
    )
    var given: Endpoint?

    @OptionGroup var token: TokenOption

    /// The admin socket of the first instance of a packaged install.
    static let packagedAdminSocketPath = "/run/apus/admin.sock"

    var endpoint: Endpoint { self.endpoint(instance: nil) }

    /// Returns the `--admin` address, or else the default address of the given instance.
    func endpoint(instance: Int?) -> Endpoint {
        if let given = self.given { return given }
        if let instance { return Endpoint.unix(Self.packagedAdminSocketPath).forInstance(instance) }
        // F_OK tests only for existence, not for write permission.
        return access(Self.packagedAdminSocketPath, F_OK) == 0
            ? .unix(Self.packagedAdminSocketPath) : Configuration.adminDefault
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

    /// Creates a client, or prints the error and exits with 1 if the token file is invalid.
    ///
    /// `instance` selects a packaged instance if no address was given.
    func client(instance: Int? = nil, timeout: Duration = .seconds(5)) throws -> AdminClient {
        let endpoint = self.endpoint(instance: instance)
        do {
            return AdminClient(endpoint: endpoint, timeout: timeout, token: try token.token(for: endpoint))
        } catch {
            Console.printError("apus: \(error)")
            throw ExitStatus.failed
        }
    }
}
