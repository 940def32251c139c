import Base
import Glibc
import TestSupport
import Testing

@testable import ApusConfiguration
@testable import Routing

@Suite struct ParsedVariableMapFileCacheTests {
    @Test func a_file_is_read_once_for_validation_and_use() throws {
        let directory = try TemporaryDirectory()
        let path = directory.file("map")
        try FileOperations.createIfMissing(path, with: Array("a 1".utf8))
        let file = VariableMapFile(path: path, kind: .exact, ignoresCase: false)
        let index = try VariableMapLookupIndex([], .exact, ignoresCase: false)
        let maps = ParsedVariableMapFileCache()
        maps.store(index, of: file, try #require(FileChangeStamp(path: path)))
        #expect(maps.index(of: file) == nil, "it was written just now")

        // An hour ago.
        let time = timeval(tv_sec: Glibc.time(nil) - 3_600, tv_usec: 0)
        #expect(utimes(path, [time, time]) == 0)
        maps.store(index, of: file, try #require(FileChangeStamp(path: path)))
        #expect(maps.index(of: file) != nil)
        #expect(maps.index(of: VariableMapFile(path: path, kind: .exact, ignoresCase: true)) == nil)
        try FileOperations.replaceAtomically(path, with: Array("a 2".utf8))
        #expect(maps.index(of: file) == nil, "it has changed")

        #expect(utimes(path, [time, time]) == 0)
        maps.store(index, of: file, try #require(FileChangeStamp(path: path)))
        maps.removeAll()
        #expect(maps.index(of: file) == nil)
    }
}
