import Glibc
import TestSupport
import Testing

@testable import Base

@Suite("The owners of symbolic links") struct LinkOwnerTests {
    /// The owner of the files and links, who is never root.
    private static let owner: uid_t = geteuid() == 0 ? 12_345 : geteuid()

    private func failure(reading name: String, trusting owners: [uid_t]) throws -> FileReadError? {
        let directory = try TemporaryDirectory()
        close(creat(directory.file("page"), 0o644))
        let links = [
            "relative": "page", "absolute": directory.file("page"), "here": ".", "foreign": "/etc/passwd",
            "etc": "/etc/", "chain": "foreign", "loop": "loop", "dangling": "missing",
        ]
        for (name, target) in links { try #require(symlink(target, directory.file(name)) == 0) }
        for name in ["", "page"] + links.keys { try #require(lchown(directory.file(name), Self.owner, .max) == 0) }
        defer { withExtendedLifetime(directory) {} }
        do throws(FileReadError) {
            _ = try FileContents(path: directory.file(name), maxSize: 1, trustedLinkOwners: owners)
            return nil
        } catch {
            return error
        }
    }

    @Test(arguments: ["page", "relative", "absolute", "here/here/relative"])
    func aLinkToItsOwnersFileIsFollowed(name: String) throws {
        #expect(try failure(reading: name, trusting: []) == nil)
    }

    @Test(arguments: ["foreign", "etc/passwd", "chain", "here/etc/../etc/passwd"])
    func aLinkToAnotherUsersFileNeedsATrustedOwner(name: String) throws {
        #expect(try failure(reading: name, trusting: [0]) == .untrustedLink)
        #expect(try failure(reading: name, trusting: [Self.owner]) == nil)
    }

    @Test(arguments: [("loop", ELOOP), ("dangling", ENOENT), ("missing/page", ENOENT), ("relative/page", ENOTDIR)])
    func otherErrorsAreThoseOfTheSystem(name: String, code: CInt) throws {
        #expect(try failure(reading: name, trusting: []) == .system(code))
    }
}
