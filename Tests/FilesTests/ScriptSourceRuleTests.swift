import ApusConfiguration
import Testing

@Suite struct ScriptSourceRuleTests {
    @Test(arguments: [
        "a.php", "a.PHP", "a.php7", "a.phtml", "a.inc", "a.php~", "#a.php#", "a.php.bak", "a.Php.SAVE.1", "a.php-old",
        "a.php_2", "a.php.", "a.inc.orig", "a.php.gz", "a.php.bak.zst", "a.php.br", "a.js.php", "b.js/a.php",
    ])
    func sourceIsHidden(name: String) {
        let site = TestSite([:])
        site.write(name, "secret")
        #expect(site.get("/" + name) == "scriptSource")
    }

    @Test(arguments: ["a.php.js", "a.php.js.gz", "a-php", "a.include", "a.phpunit", "a.inc.PDF", "a.php/b", "a.bak"])
    func assetsAreServed(name: String) {
        let site = TestSite([:])
        site.write(name, "asset")
        #expect(site.get("/" + name) == "200 asset")
    }

    @Test func indexesFallbacksAndCompressedCopiesAreHidden() {
        let site = TestSite(["index.php": "secret", "index.php.gz": "secret", "index.html": "page"])
        #expect(site.get("/") { $0.indexFileNames = ["index.php", "index.html"] } == "200 page")
        #expect(site.get("/index") { $0.tryPaths = ["${path}.php", "/index.php"] } == "scriptSource")
        let compressed = site.get("/index.php", ["accept-encoding": "gzip"]) { $0.servesPrecompressedFiles = true }
        #expect(compressed == "scriptSource")
    }

    @Test func typesPublishDownloadsButNoScriptOfAPool() {
        let site = TestSite(["tool.phar": "tool"])
        let types = ["phar": "application/octet-stream"]
        #expect(site.get("/tool.phar") { $0.mediaTypesByExtension = types } == "200 tool")
        let besidePool = site.get("/tool.phar") {
            ($0.mediaTypesByExtension, $0.hiddenExtensions) = (types, [Array(".phar".utf8)])
        }
        #expect(besidePool == "scriptSource")
    }
}
