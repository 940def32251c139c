package import ApusConfiguration
package import Base

package struct AgedList<Value: Sendable & Equatable>: Sendable, Equatable {
    /// The list, which is not empty.
    package var values: [Value]
    /// Time since an answer contained it.
    package var age: Duration

    package init(values: [Value], age: Duration) {
        self.values = values
        self.age = age
    }
}

/// Functions that ask other nodes of the cluster, whom name servers and URLs may answer.
package struct MemberLists: Sendable {
    /// The addresses of a host; nil when none of those asked knows them.
    package var addresses: @Sendable (_ host: String) async -> AgedList<ScopedAddress>?
    /// The SRV records of a name; nil when none of those asked knows them.
    package var services: @Sendable (_ name: String) async -> AgedList<ServiceRecord>?

    /// The list of backends at a URL; nil when none of those asked knows it.
    package var backends: @Sendable (_ place: RemotePlace) async -> AgedList<ListedBackend>?

    /// Creates it from the functions.
    package init(
        addresses: @escaping @Sendable (_ host: String) async -> AgedList<ScopedAddress>?,
        services: @escaping @Sendable (_ name: String) async -> AgedList<ServiceRecord>?,
        backends: @escaping @Sendable (_ place: RemotePlace) async -> AgedList<ListedBackend>?
    ) {
        self.addresses = addresses
        self.services = services
        self.backends = backends
    }
}

extension HeldList {
    /// The list with its present age; nil when there is none.
    func aged(at now: ContinuousClock.Instant) -> AgedList<Value>? {
        guard let confirmed, !values.isEmpty else { return nil }
        return AgedList(values: values, age: now - confirmed)
    }
}
