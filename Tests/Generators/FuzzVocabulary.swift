package import TestSupport

/// A small vocabulary shared by random configurations and requests, so that they often match.
package enum FuzzVocabulary {
    /// Segments of paths.
    package static let segments = ["a", "b", "api", "v1", "shop"]
    /// Request hosts, which are never resolved.
    package static let hosts = ["a.test", "b.test", "www.a.test"]
    /// Names of headers, cookies and parameters.
    package static let names = ["x-a", "x-b", "user", "accept", "cookie", "origin", "cache-control"]
    /// Values of headers, cookies and parameters.
    package static let values = ["a", "b", "1", "yes", "a b", "x/y", "%2e", "é", ""]
    /// Mapping keys that match the values above, or classes of them.
    static let keys =
        FuzzVocabulary.names + FuzzVocabulary.hosts + [
            "/a", "/api", "503", "404", "5xx", "4xx", "192.0.2.0/24", "unix", "a", "b", "u", "*.test",
        ]

    /// A random path.
    package static func path(_ generator: inout FuzzInputGenerator) -> String {
        generator.chance(10)
            ? "/" : (0...generator.below(3)).map { _ in "/" + generator.element(self.segments) }.joined()
    }
}
