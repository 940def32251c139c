import Control
import Statistics
import Testing

@testable import apus

@Suite("The backends that a command selects and waits for")
struct BackendArgumentTests {
    private func pool(_ name: String, _ backends: [(name: String, address: String, entry: String?)]) -> PoolReport {
        var pool = PoolReport()
        pool.name = name
        pool.backends = backends.map {
            var backend = BackendReport()
            (backend.name, backend.address, backend.configuredEntryName) = ($0.name, $0.address, $0.entry)
            backend.otherAddresses = $0.address == "app1:81" ? ["10.0.0.1:81"] : nil
            return backend
        }
        return pool
    }

    @Test(arguments: [
        ("*/app1", "web/app1 api/x"), ("*/10.0.0.1", "web/app1 api/x"), ("api/APP1", "api/x"),
        ("*/10.0.0.1:80", "web/app1"), ("*/FD00:0::1", "web/six"), ("*/[fd00::1]", "web/six"),
        ("*/many", "api/many:80"), ("*/10.0.1.1", "api/10.0.1.1:80"), ("*/app", ""), ("*/10.0.0", ""),
    ])
    func matches(argument: String, expected: String) throws {
        let pools = [
            pool("web", [("app1", "10.0.0.1:80", nil), ("app10", "10.0.0.10:80", nil), ("six", "[fd00::1]:80", nil)]),
            pool(
                "api",
                [("x", "app1:81", nil), ("10.0.1.1:80", "10.0.1.1:80", "many:80"), ("y", "10.0.1.2:80", "many:80")]
            ),
        ]
        let found = try #require(BackendArgument(argument: argument)).matches(in: pools)
        #expect(found.map(\.description).joined(separator: " ") == expected)
    }

    @Test("an override of a sole address is cleared before its hostname")
    func soleAddress() throws {
        var drain = BackendOverrideReport()
        (drain.pool, drain.backend) = ("api", "10.0.0.1:81")
        let argument = try #require(BackendArgument(argument: "*/10.0.0.1"))
        let found = argument.matches(in: [pool("api", [("x", "app1:81", nil)])], overrides: [drain])
        #expect(found.map(\.backend) == ["10.0.0.1:81", "x"])
    }

    @Test(arguments: [("*/10.0.0.1", "10.0.0.1:81"), ("*/app1", "x"), ("*/x", "x")])
    func only_an_address_selects_the_resolved_address(argument: String, expected: String) throws {
        let (argument, pools) = (
            try #require(BackendArgument(argument: argument)), [pool("api", [("x", "app1:81", nil)])]
        )
        let target = try #require(argument.matches(in: pools).first)
        #expect((argument.resolvedAddress(of: target, in: pools) ?? target).backend == expected)
        #expect(pools[0].backends.named(expected)?.name == "x")
    }

    @Test("a host name is up once all its addresses are, on every member that must have it")
    func members() {
        var pool = pool("web", [("a", "10.0.0.1:80", "app"), ("b", "10.0.0.2:80", "app")])
        func pending(isAdded: Bool) -> String? {
            let members = [("one", pool), ("two", PoolReport())].map {
                BackendStatus.Member(name: $0, backend: "app", in: $1)
            }
            return BackendStatus(hasHealthCheck: true, members: members).memberNotUp(isAdded: isAdded)?.name
        }
        pool.backends[0].state = .up
        #expect(pending(isAdded: false) == "one")
        pool.backends[1].state = .up
        #expect(pending(isAdded: false) == nil)
        #expect(pending(isAdded: true) == "two")
    }
}
