import ApusConfiguration
import Base

extension Pool {
    /// The maximum number of backends per pool.
    package static let maxBackends = 4_096

    /// Parses `backends`, whose entries are backends or external lists.
    mutating func readBackends(_ section: ConfigurationSection, dynamicListName: String?) {
        if let dynamicListName {
            backendSources = [BackendSource(kind: .supplied(dynamicListName), backendDefaults: .externalListDefaults)]
            return
        }
        let purpose = "a pool needs at least one backend, such as 10.0.1.10:8000"
        guard let list = section.requiredField("backends", hintIfMissing: purpose) else { return }
        // The admin API can fill an empty pool of the file.
        if list.value == .list([]), !list.report.isForDynamicSource { return }
        var names: [String: String] = [:]
        var addresses: [String: String] = [:]
        var lists: [String: String] = [:]
        let fields = list.list(of: "backends", limit: Self.maxBackends)
        for field in fields {
            switch BackendEntry.read(field) {
            case nil:
                break
            case .source(let source):
                if let other = lists[source.kind.location] {
                    field.reportError("\(other) refers to the same backend list; remove one")
                }
                lists[source.kind.location] = lists[source.kind.location] ?? field.keyPath
                backendSources.append(source)
            case .backend(let backend):
                backends.append(backend)
                let identity = backend.address.canonicalAddressKey ?? backend.name
                if let other = addresses[identity] {
                    field.reportError("\(other) has the same address; remove one, or sum their weights")
                } else if let other = names[backend.name] {
                    field.reportError(
                        "\(other) has the same name \(DiagnosticFormatter.quoted(backend.name)); give each a unique name"
                    )
                }
                addresses[identity] = addresses[identity] ?? field.keyPath
                names[backend.name] = names[backend.name] ?? field.keyPath
            }
        }
        disambiguateRemoteListNames()
        if !backends.isEmpty, backends.count == fields.count, backends.allSatisfy({ $0.weight == 0 }) {
            list.reportError("all weights are 0, so that no backend would serve; give one a weight of 1 to 256")
        }
    }
}

/// An entry of `backends`.
enum BackendEntry {
    /// A backend given by address or host name.
    case backend(Pool.Backend)
    /// An external backend list: SRV records, a file or a URL.
    case source(Pool.BackendSource)

    /// The configuration keys that reference an external backend list.
    private static let externalListKeys = ["srv", "file", "url"]

    /// Parses an entry of `backends`; reports an error and returns nil if it is invalid.
    static func read(_ field: ConfigurationValue) -> Self? {
        guard case .mapping = field.value else {
            return BackendListEntry.read(field).map { .backend($0.makeBackend(.externalListDefaults)) }
        }
        guard let section = ConfigurationSection(field, PoolKeys.backendOrList) else { return nil }
        let remote = Pool.RemoteList.read(section)
        guard isExternalList(field) else {
            return BackendListEntry.read(section).map { .backend($0.makeBackend(.externalListDefaults)) }
        }
        let presentKeys = (["address"] + externalListKeys).filter { section.field($0) != nil }
        guard presentKeys.count == 1 else {
            field.reportError("has \(presentKeys.joined(separator: " and ")); use a separate entry for each")
            return nil
        }
        for key in ["name", "check_address"] {
            section.field(key)?.reportError("does not apply to an external backend list; remove it")
        }
        var defaults = BackendListEntry(name: "", address: .unix(""))
        defaults.readBackendOptions(section)
        let kind =
            section.readOptional("srv", readSRVName) ?? section.readOptional("file", readFile)
            ?? remote.map(Pool.BackendSource.Kind.url)
        return kind.map {
            .source(Pool.BackendSource(kind: $0, backendDefaults: defaults.makeBackend(.externalListDefaults)))
        }
    }

    /// Whether an entry of `backends` references an external backend list.
    static func isExternalList(_ field: ConfigurationValue) -> Bool {
        guard case .mapping(let entries) = field.value else { return false }
        return entries.contains { externalListKeys.contains($0.key) }
    }

    private static func readSRVName(_ field: ConfigurationValue) -> Pool.BackendSource.Kind? {
        let expected = "the name of SRV records, such as _http._tcp.app.example"
        guard let written = field.text(expecting: expected) else { return nil }
        let name = written.hasSuffix(".") ? String(written.dropLast()) : written
        guard NameSyntax.isDomain(name), ScopedIPAddress(v4: name) == nil else {
            field.reportExpected(expected, remedy: name.contains(":") ? "omit the port; SRV records provide it" : nil)
            return nil
        }
        // Keep any trailing dot: it makes the DNS name absolute, so that no search domain is appended.
        return .srvRecords(written)
    }

    private static func readFile(_ field: ConfigurationValue) -> Pool.BackendSource.Kind? {
        guard let path = field.absolutePath(of: "a file with a list of backends") else { return nil }
        field.report.deferCheck(file: .backends(path), at: field)
        return .file(path)
    }
}
