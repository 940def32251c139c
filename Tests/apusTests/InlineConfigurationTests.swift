import ApusConfiguration
import ArgumentParser
import Base
import Testing

@testable import apus

@Suite("apus run without a file")
struct InlineConfigurationTests {
    @Test(
        "each spelling of a backend gives its address",
        arguments: [
            (":81", Endpoint.ip("127.0.0.1", port: 81)), ("81", .ip("127.0.0.1", port: 81)),
            ("http://[::1]:81/", .ip("::1", port: 81)), ("http://app", .host("app", port: 80)),
            ("unix:/run/a \"b\"\\c", .unix("/run/a \"b\"\\c")),
        ]
    )
    func backends(argument: String, endpoint: Endpoint) throws {
        let pool = try RunCommand.parse(["--listen", ":8080", "--to", ":1", "--to", argument]).inline.load().pools[0]
        #expect(pool.backends.map(\.address) == [.ip("127.0.0.1", port: 1), endpoint])
        #expect(pool.algorithm == .leastConnections && pool.healthCheck != nil)
    }

    @Test(
        "an error names its option",
        arguments: [
            ("--listen :80", "both --listen and --to"), ("--print-config", "both --listen and --to"),
            ("--listen :99999 --to :1", "--listen: "), ("--listen :80 --to http://a:1/path", "--to: "),
            ("--listen :80 --to a:1\"\nlog:", "--to: "), ("--listen :80 --to :1 :2", "repeat --to"),
            ("--listen :80 --listen :81 --to :1", "need a file"), ("--listen :80 --to https://a:1", "TLS"),
            ("--listen :80 --to :1,:2", "repeat it"),
        ]
    )
    func errors(line: String, message: String) throws {
        let error = try #require(throws: (any Error).self) {
            try RunCommand.parse(line.split(separator: " ").map(String.init))
        }
        #expect(RunCommand.message(for: error).contains(message))
    }
}
