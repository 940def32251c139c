import Base
import Glibc
import TestSupport
import Testing

@testable import ApusConfiguration
@testable import Routing

@Suite struct ValidatedMapCacheTests {
    @Test func a_file_is_read_once_for_validation_and_use() throws {
        let directory = try TemporaryDirectory()
        let path = directory.file("map")
        try FileOperations.createIfMissing(path, with: Array("a 1".utf8))
        let file = MapFile(path: path, kind: .exact, ignoresCase: false)
        let index = try MapIndex([], .exact, ignoresCase: false)
        let maps = ValidatedMapCache()
        maps.store(index, of: file, try #require(FileStamp(path: path)))
        #expect(maps.index(of: file) == nil, "it was written just now")

        // An hour ago.
        let time = timeval(tv_sec: Glibc.time(nil) - 3_600, tv_usec: 0)
        #expect(utimes(path, [time, time]) == 0)
        maps.store(index, of: file, try #require(FileStamp(path: path)))
        #expect(maps.index(of: file) != nil)
        #expect(maps.index(of: MapFile(path: path, kind: .exact, ignoresCase: true)) == nil)
        try FileOperations.replace(path, with: Array("a 2".utf8))
        #expect(maps.index(of: file) == nil, "it has changed")

        #expect(utimes(path, [time, time]) == 0)
        maps.store(index, of: file, try #require(FileStamp(path: path)))
        maps.removeAll()
        #expect(maps.index(of: file) == nil)
    }
}
