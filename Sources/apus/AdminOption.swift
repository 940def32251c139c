import ApusConfiguration
import ArgumentParser
import Control
import Glibc
import Node
import Terminal

/// The option that names a running node, and the functions that ask it.
struct AdminOption: ParsableArguments {
    @Option(
        name: .customLong("admin"),
        help: """
            The node's admin address: HOST:PORT, [IPv6]:PORT or unix:/path. Default: unix:/run/apus/admin.sock, where the \
            packaged node answers, if that exists, else 127.0.0.1:9901.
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

    /// Where the first instance of a packaged node answers.
    static let packagedSocket = "/run/apus/admin.sock"

    var endpoint: Endpoint { self.endpoint(instance: nil) }

    /// The address to ask; where none was given, that of instance N of a packaged node.
    func endpoint(instance: Int?) -> Endpoint {
        if let given = self.given { return given }
        if let instance { return Endpoint.unix(Self.packagedSocket).forInstance(instance) }
        // access(2) gives 0 for a file that can be seen, whoever may write to it.
        return access(Self.packagedSocket, F_OK) == 0 ? .unix(Self.packagedSocket) : Configuration.adminDefault
    }

    /// Asks the node; prints why it could not, and ends with 69 when no node answered, else with 1.
    ///
    /// `timeout`: For the connection, and for each wait in the answer.
    func ask<Answer>(timeout: Duration = .seconds(5), _ question: (AdminClient) throws -> Answer) throws -> Answer {
        do {
            return try question(client(timeout: timeout))
        } catch let error as AdminClientError {
            Console.printError("apus: \(error)")
            if case .unreachable = error { throw ExitStatus.unreachable }
            throw ExitStatus.failed
        }
    }

    /// The client that asks the node; prints what is wrong with the token's file, and ends with 1 then.
    ///
    /// `instance`: The packaged node's number, where no address was given. `timeout`: As for ``ask(timeout:_:)``.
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
