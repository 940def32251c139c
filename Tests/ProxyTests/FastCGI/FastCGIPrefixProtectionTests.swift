import Testing

@Suite struct FastCGIPrefixProtectionTests {
    @Test(arguments: [("DENY", "403"), ("AUTH, pool: app", "401")])
    func aProtectionCoversEveryWayToAScriptBelowAPrefix(protection: String, status: String) throws {
        let application = "rewrite: {path_prefix: /}, pool: php, fastcgi: {prefix: /db}"
        let node = try ProtectedNode([
            "match: {path: /db/export.php}, \(protection)", "match: {path: /db/admin}, \(protection)",
            "match: {path_prefix: /db}, \(application)", "match: {path_prefix: /old}, \(application)",
        ])
        for prefix in ["/db", "/old"] {
            for path in ["/export.php", "/export.php/x", "/admin", "/index.php/admin"] {
                #expect(try node.fetch(prefix + path) == status, "\(prefix + path)")
            }
            #expect(try node.fetch(prefix + "/report.php") == "php /db/report.php")
            #expect(try node.fetch(prefix + "/") == "php /db/index.php")
        }
    }
}
