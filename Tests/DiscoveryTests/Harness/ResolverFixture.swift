import ApusConfiguration
import Base
import Glibc
import Synchronization

@testable import Discovery

/// A resolver whose files and system calls a test provides.
final class ResolverFixture: Sendable {
    let resolver: Resolver
    /// The names passed to the system resolver.
    let systemQueries = Log()
    private let directory: String
    private let servers: [TestNameServer]

    /// A resolver that asks these servers; the files and the system know no names unless a test adds some.
    init(
        _ servers: [TestNameServer],
        hosts: String = "",
        file: String = "search .\n",
        timeout: Duration = .seconds(10),
        system: @escaping SystemResolver.BlockingResolve = { _ in [] }
    ) throws {
        var template = Array("/tmp/apus-names-XXXXXX".utf8CString)
        guard mkdtemp(&template) != nil else { throw TestFailure("mkdtemp: \(errno)") }
        directory = String(nulTerminated: template)
        self.servers = servers
        var settings = Configuration.ResolverSettings()
        settings.nameServers = servers.map(\.endpoint)
        settings.timeout = timeout
        let log = systemQueries
        resolver = Resolver(
            settings,
            hostsFile: "\(directory)/hosts",
            resolvConf: "\(directory)/resolv.conf",
            systemResolver: SystemResolver { name in
                log.add(name)
                return system(name)
            }
        )
        try write("hosts", hosts)
        try write("resolv.conf", file)
    }

    deinit {
        for name in ["hosts", "resolv.conf", "new"] { unlink("\(directory)/\(name)") }
        rmdir(directory)
    }

    /// Asks the resolver for a host's addresses, and keeps servers and files alive until it has answered.
    func addresses(of name: String) async -> DiscoveryResult<ScopedIPAddress> {
        defer { withExtendedLifetime(self) {} }
        return await resolver.addresses(of: name)
    }

    /// Resolves a CNAME, keeping the fixture alive.
    func alias(of name: String) async -> String? {
        defer { withExtendedLifetime(self) {} }
        return await resolver.cnameTarget(of: name)
    }

    /// Resolves SRV records, keeping the fixture alive.
    func services(of name: String) async -> DiscoveryResult<SRVRecord> {
        defer { withExtendedLifetime(self) {} }
        return await resolver.srvRecords(of: name)
    }

    /// Replaces a file in one step, as `mv` does.
    func write(_ name: String, _ text: String) throws {
        let descriptor = open("\(directory)/new", O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw TestFailure("open: \(errno)") }
        defer { close(descriptor) }
        let bytes = Array(text.utf8)
        guard Glibc.write(descriptor, bytes, bytes.count) == bytes.count,
            rename("\(directory)/new", "\(directory)/\(name)") == 0
        else { throw TestFailure("write: \(errno)") }
    }

    /// A thread-safe list of strings.
    final class Log: Sendable {
        private let texts = Mutex<[String]>([])
        var all: [String] { texts.withLock { $0 } }
        func add(_ text: String) { texts.withLock { $0.append(text) } }
    }
}

/// Parses IP addresses.
func addresses(_ texts: String...) -> [ScopedIPAddress] {
    texts.compactMap { ScopedIPAddress($0) }
}
