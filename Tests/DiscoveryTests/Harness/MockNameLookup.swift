import Base
import Synchronization

@testable import Discovery

/// A mock resolver whose records a test can change.
final class MockNameLookup: NameResolver {
    private struct State {
        var hosts: [String: [String]]
        var services: [String: [SRVRecord]] = [:]
        var lifetime = Duration.zero
        var isSilent = false
    }

    private let state: Mutex<State>

    /// Hosts with their addresses.
    init(_ hosts: [String: [String]] = [:]) { state = Mutex(State(hosts: hosts)) }

    /// The TTL of results.
    var lifetime: Duration {
        get { state.withLock { $0.lifetime } }
        set { state.withLock { $0.lifetime = newValue } }
    }

    /// Whether queries get no response.
    var isSilent: Bool {
        get { state.withLock { $0.isSilent } }
        set { state.withLock { $0.isSilent = newValue } }
    }

    /// Replaces a host's addresses.
    func set(_ host: String, _ addresses: [String]) { state.withLock { $0.hosts[host] = addresses } }

    /// Gives a name SRV records.
    func serve(_ name: String, _ records: [SRVRecord]) { state.withLock { $0.services[name] = records } }

    func addresses(of name: String) async -> DiscoveryResult<ScopedIPAddress> {
        await answer { $0.hosts[name, default: []].compactMap { ScopedIPAddress($0) } }
    }

    func srvRecords(of name: String) async -> DiscoveryResult<SRVRecord> {
        await answer { $0.services[name, default: []] }
    }

    private func answer<Value>(_ find: (State) -> [Value]) async -> DiscoveryResult<Value> {
        while isSilent { guard (try? await Task.sleep(for: .milliseconds(10))) != nil else { break } }
        let (found, lifetime) = state.withLock { (find($0), $0.lifetime) }
        return found.isEmpty ? .none(reason: "no such name", lifetime: lifetime) : .found(found, lifetime: lifetime)
    }
}
