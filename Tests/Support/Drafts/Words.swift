/// The few words of which paths, names and values are made, in configurations and in requests: so they meet.
package enum Words {
    /// Segments of paths.
    package static let segments = ["a", "b", "api", "v1", "shop"]
    /// Hosts that requests ask for; nobody looks them up.
    package static let hosts = ["a.test", "b.test", "www.a.test"]
    /// Names of header fields, cookies and parameters.
    package static let names = ["x-a", "x-b", "user", "accept", "cookie", "origin", "cache-control"]
    /// Values of all these.
    package static let values = ["a", "b", "1", "yes", "a b", "x/y", "%2e", "é", ""]
    /// Keys of mappings in which any of the above may be looked up, or a class of them.
    static let keys =
        Words.names + Words.hosts + [
            "/a", "/api", "503", "404", "5xx", "4xx", "192.0.2.0/24", "unix", "a", "b", "u", "*.test",
        ]

    /// A path.
    package static func path(_ maker: inout InputMaker) -> String {
        maker.chance(10) ? "/" : (0...maker.below(3)).map { _ in "/" + maker.element(self.segments) }.joined()
    }
}
