import ApusConfiguration
import ArgumentParser
import Base
import Control
import Glibc

/// The `--token-file` option and its defaults.
struct TokenFileOption: ParsableArguments {
    /// The environment variable that names the token file if `--token-file` is absent.
    static let environmentVariable = "APUS_TOKEN_FILE"
    /// The default token file for local nodes.
    static let defaultPath = "/etc/apus/admin.token"

    @Option(
        name: .customLong("token-file"),
        help: """
            The file containing the admin API token. Default: $\(Self.environmentVariable), else \(Self.defaultPath) for a \
            local node, if readable.
            """,
        completion: .file()
    )
    var path: String?

    /// The file that the option or the environment names.
    var namedPath: String? {
        let variable = getenv(Self.environmentVariable).map { String(cString: $0) } ?? ""
        return self.path ?? (variable.isEmpty ? nil : variable)
    }

    /// Returns the token for a node from a token file, if any.
    ///
    /// The default file is used only for local nodes, so its token never leaks to another host.
    ///
    /// - Throws: If an explicitly specified file is invalid.
    func token(for endpoint: Endpoint) throws(TokenFile.LoadError) -> String? {
        if let namedPath { return try TokenFile.read(at: namedPath).first }
        guard endpoint.isLocalOnly, access(Self.defaultPath, R_OK) == 0 else { return nil }
        return try? TokenFile.read(at: Self.defaultPath).first
    }
}
