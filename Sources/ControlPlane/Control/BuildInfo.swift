import CVersion

package enum BuildInfo {
    /// The semantic version.
    package static let version = String(cString: apus_version())

    /// The Swift compiler version, found with `#if compiler` checks because Swift does not expose it as a value.
    package static var swiftVersion: String {
        #if compiler(>=6.4)
        "6.4 or later"
        #elseif compiler(>=6.3.1)
        "6.3.1 or later"
        #elseif compiler(>=6.3)
        "6.3"
        #elseif compiler(>=6.2)
        "6.2"
        #else
        "6.1"
        #endif
    }

    /// The build mode and platform, such as `release, Linux x86_64`.
    package static var buildDescription: String { "\(buildMode), Linux \(architecture)" }

    private static var buildMode: String {
        #if DEBUG
        "debug"
        #else
        "release"
        #endif
    }

    private static var architecture: String {
        #if arch(x86_64)
        "x86_64"
        #elseif arch(arm64)
        "aarch64"
        #else
        "other"
        #endif
    }
}
