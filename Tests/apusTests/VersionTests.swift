import Control
import Testing

struct VersionTests {
    @Test("the package's changelog begins with the program's version")
    func changelog() throws {
        #expect(Manual.source(of: "debian/changelog").hasPrefix("apus (\(BuildInfo.version)) "))
    }
}
