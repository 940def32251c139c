import ApusConfiguration
import ArgumentParser
import Control
import Glibc
import Node
import Terminal

/// The `--admin` option, with helpers for calling that node's admin API.
struct AdminAddressOption: ParsableArguments {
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

    @OptionGroup var token: TokenFileOption

    /// The admin socket of the first Apus process on a host, when run by the systemd units that ship with Apus.
    static let firstInstanceAdminSocketPath = "/run/apus/admin.sock"

    var endpoint: Endpoint { self.endpoint(instance: nil) }

    /// Returns the `--admin` address, or else the default admin address, which is that of `apus@N` if `instance` is N.
    func endpoint(instance: Int?) -> Endpoint {
        if let given = self.given { return OwnerToken.address(named: given) ?? given }
        if let instance { return Endpoint.unix(Self.firstInstanceAdminSocketPath).forInstance(instance) }
        // Prefer the systemd service's admin socket. A user who may not use it gets that error, unless they run a node.
        let mode: CInt = OwnerToken.read(for: Configuration.defaultAdminAddress) == nil ? F_OK : W_OK
        return access(Self.firstInstanceAdminSocketPath, mode) == 0
            ? .unix(Self.firstInstanceAdminSocketPath) : Configuration.defaultAdminAddress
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
    ///
    /// Without `--admin`, `instance` selects which of the host's `apus@N` systemd services to connect to.
    func client(instance: Int? = nil, timeout: Duration = .seconds(5)) throws -> AdminClient {
        let endpoint = self.endpoint(instance: instance)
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
