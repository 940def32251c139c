import Base
import Glibc
import Gossip
import Testing

@testable import Cluster

@Suite("Reading and creating key files")
struct KeyFileAccessTests {
    private func readOrCreate(_ path: String) throws -> KeyRing {
        var generator = SystemRandomNumberGenerator()
        return try ClusterKeyFile.readOrCreate(at: path, key: ClusterKey.generateBase64(using: &generator))
    }

    @Test func a_missing_file_is_not_blamed_on_permissions() throws {
        let path = "\(try TestStateDirectory().path)/cluster.key"
        let error = #expect(throws: KeyFileError.self) { try ClusterKeyFile.read(at: path) }
        #expect(error?.description == "\(path): error: cannot be read: No such file or directory; check the path")
    }

    @Test func a_missing_directory_must_be_created() throws {
        let path = "\(try TestStateDirectory().path)/none/sticky.key"
        let error = #expect(throws: KeyFileError.self) { try self.readOrCreate(path) }
        #expect(
            error?.description == "\(path): error: cannot be created: No such file or directory; "
                + "create its directory and make it writable for the user that runs apus"
        )
    }

    @Test func a_leftover_from_a_process_with_the_same_id_does_not_block_creation() throws {
        let directory = try TestStateDirectory()
        let (path, leftover) = ("\(directory.path)/sticky.key", "sticky.key.\(getpid())")
        try directory.write(leftover, "")
        _ = try self.readOrCreate(path)
        #expect(try FileContents(path: path, maxSize: 100).fileStatus.st_mode & 0o777 == 0o600)
        #expect(directory.names == ["sticky.key", leftover])
    }
}
