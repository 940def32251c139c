/// What a configuration may take from the host that it is read on; this target reads nothing itself.
package protocol Surroundings {
    /// A file's bytes; of a long one at least one more than ``Configuration/fileSizeLimit``.
    func bytes(of path: String) throws(UnreadableFile) -> [UInt8]
    /// The files whose paths match a pattern with `*`, `?` and `[...]`.
    func paths(matching pattern: String) -> [String]
    /// A text that is equal for all paths of the same file.
    func identity(of path: String) -> String
    /// A variable of the environment; nil for one that is not set.
    func variable(_ name: String) -> String?
}

/// Why a file cannot be read.
package enum UnreadableFile: Error, Equatable {
    case directory
    /// Anything else, in the system's words.
    case failure(String)
}

/// Surroundings without files and variables.
package struct NoSurroundings: Surroundings {
    package init() {}

    package func bytes(of path: String) throws(UnreadableFile) -> [UInt8] { throw .failure("there are no files here") }

    package func paths(matching pattern: String) -> [String] { [] }

    package func identity(of path: String) -> String { path }

    package func variable(_ name: String) -> String? { nil }
}
