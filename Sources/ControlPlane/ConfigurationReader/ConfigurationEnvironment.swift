/// Provides the host's files and environment variables, since this module does no I/O.
package protocol ConfigurationEnvironment {
    /// A file's contents; an oversized file may be truncated, but must still exceed ``Configuration/maxFileBytes``.
    func readFile(at path: String) throws(ConfigurationFileReadError) -> [UInt8]
    /// The files whose paths match a pattern with `*`, `?` and `[...]`.
    func paths(matching pattern: String) -> [String]
    /// The path with symbolic links resolved, which is shared by all paths to the same file.
    func canonicalPath(of path: String) -> String
    /// An environment variable; nil if unset.
    func environmentVariable(_ name: String) -> String?
}

/// Why a file cannot be read.
package enum ConfigurationFileReadError: Error, Equatable {
    case directory
    /// Any other failure, with the system's error message.
    case failure(String)
}

/// An environment without files or variables.
package struct EmptyConfigurationEnvironment: ConfigurationEnvironment {
    package init() {}

    package func readFile(at path: String) throws(ConfigurationFileReadError) -> [UInt8] {
        throw .failure("files are unavailable")
    }

    package func paths(matching pattern: String) -> [String] { [] }

    package func canonicalPath(of path: String) -> String { path }

    package func environmentVariable(_ name: String) -> String? { nil }
}
