import Testing

@Suite struct FastCGIRedirectProtectionTests {
    private static let redirect: String = #"match: {path_prefix: /.well-known}, redirect: {path: "/index.php${path}"}"#
    private static let dotfiles: String = "match: {path_regex: '/[.].*'}"

    @Test(arguments: ["", "/cloud"])
    func aRedirectToAFrontControllerPassesAWiderDenial(directory: String) throws {
        let node = try ProtectedNode([
            Self.redirect.replacing("/index.php", with: directory + "/index.php"),
            "match: {path_regex: '\(directory)/[.].*'}, DENY", "pool: php",
        ])
        let script: String = directory + "/index.php"
        #expect(try node.fetch("/.well-known/webfinger") == "301")
        #expect(try node.fetch(script + "/.well-known/webfinger") == "php \(script)")
        for path in ["/.env", "/.well-knownx", "/.well-known/../.env"] {
            #expect(try node.fetch(script + path) == "403", "\(path)")
        }
    }

    @Test(arguments: [
        ([Self.redirect, "\(Self.dotfiles), AUTH, pool: app"], "401"),
        (["\(Self.dotfiles), DENY", Self.redirect], "403"),
        ([Self.redirect.replacing("/index.php", with: "/other.php"), "\(Self.dotfiles), DENY"], "403"),
        ([Self.redirect, "match: {path_prefix: /.well-known}, DENY"], "403"),
        ([Self.redirect, "match: {path: /.well-known/a}, DENY"], "403"),
        ([Self.redirect, "match: {path_regex: '/[.].*', client: {not: 198.18.0.0/15}}, DENY"], "403"),
    ])
    func otherProtectionsStillApply(routes: [String], status: String) throws {
        let node = try ProtectedNode(routes + ["pool: php"])
        #expect(try node.fetch("/index.php/.well-known/a") == status)
    }
}
