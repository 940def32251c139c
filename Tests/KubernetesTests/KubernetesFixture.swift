import ApusConfiguration
import Base
import ConfigurationReader
import FoundationEssentials
import Synchronization
import Testing

@testable import Kubernetes

/// Simulated Kubernetes objects and the configuration that a node derives from them.
struct KubernetesFixture {
    /// The simulated time in Unix seconds, shared with the certificate validators.
    private final class SimulatedTime: Sendable {
        let seconds = Mutex<Int>(0)

        func hasPassed(_ time: Int) -> Bool { seconds.withLock { $0 > time } }
    }

    var objects = KubernetesObjects()
    private let time: SimulatedTime
    private let file: Configuration
    private var translator: KubernetesObjectTranslator
    private var merger = ConfigFragmentMerger()

    /// Creates a fixture.
    ///
    /// `keys` has extra `kubernetes` settings, each preceded by a comma.
    init(_ keys: String = "", tls: String = "{}", top: String = "") throws {
        let yaml = """
            listeners: {http: {address: "0.0.0.0:80"}, https: {address: "0.0.0.0:443", tls: \(tls)}}
            kubernetes: {listener: [http, https], config_map: apus/nginx\(keys)}
            \(top)
            """
        file = try Configuration.load(yaml: yaml, file: "apus.yaml", checkRegex: { _ in nil })
        let simulatedTime = SimulatedTime()
        time = simulatedTime
        let checks = IngressController.Validators(
            checkRegex: { $0 == "(" ? "is no expression" : nil },
            // A simulated certificate is the list of its names.
            certificateHostnames: {
                $0.chainPEM == $0.privateKeyPEM
                    ? nil : $0.chainPEM.split(separator: 32).map { String(decoding: $0, as: UTF8.self) }
            },
            isCABundleUsable: { $0.starts(with: "ca".utf8) },
            // A simulated CRL is its expiry time.
            nextCRLExpiry: { Int(String(decoding: $0.crl ?? [], as: UTF8.self)) },
            nextValidityChange: { certificate in
                guard let expiry = certificate.simulatedExpiry, !simulatedTime.hasPassed(expiry) else { return nil }
                return expiry
            }
        )
        translator = KubernetesObjectTranslator(try #require(file.kubernetes), checks: checks)
    }

    var source: KubernetesSourceSettings { get throws { try #require(file.kubernetes) } }

    /// Adds an object.
    ///
    /// `fields` is its JSON without the metadata.
    mutating func add<Object: KubernetesObject>(
        _ type: Object.Type,
        _ key: String,
        _ fields: String,
        metadata: String = ""
    )
        throws
    {
        let names = key.split(separator: "/")
        let namespace = names.count > 1 ? #", "namespace": "\#(names[0])""# : ""
        let json = #"{"metadata": {"name": "\#(names[names.count - 1])"\#(namespace)\#(metadata)}, \#(fields)}"#
        objects.set(try JSONDecoder().decode(Object.self, from: Data(json.utf8)), forKey: key)
    }

    /// Adds an Ingress that is younger than all before it, with one path for the Service `web` of its namespace.
    mutating func ingress(
        _ key: String,
        _ annotations: [String: String] = [:],
        host: String = "a.test",
        path: String = "/",
        spec: String = #""ingressClassName": "nginx""#
    ) throws {
        let all = Dictionary(uniqueKeysWithValues: annotations.map { (IngressAnnotations.annotationPrefix + $0, $1) })
        let written = String(decoding: try JSONEncoder().encode(all), as: UTF8.self)
        let backend = #"{"service": {"name": "web", "port": {"number": 80}}}"#
        let paths = #"[{"path": "\#(path)", "pathType": "Prefix", "backend": \#(backend)}]"#
        try add(
            Ingress.self,
            key,
            #""spec": {\#(spec), "rules": [{"host": "\#(host)", "http": {"paths": \#(paths)}}]}"#,
            metadata:
                #", "annotations": \#(written), "creationTimestamp": "\#(2_000 + objects.ingresses.count)-01-01T00:00:00Z""#
        )
        try add(KubernetesService.self, "\(key.prefix { $0 != "/" })/web", #""spec": {"ports": [{"port": 80}]}"#)
    }

    mutating func secret(_ key: String, _ data: [String: String]) throws {
        let encoded = try JSONEncoder().encode(data.mapValues { Base64.encodedString(of: Array($0.utf8)) })
        try add(Secret.self, key, #""data": \#(String(decoding: encoded, as: UTF8.self))"#)
    }

    struct Outcome {
        var whole: Configuration
        var diagnostics: [String]
        var ports: Set<String>
        var writes: [any PendingAPIWrite]

        /// The routes of the TLS listener, which has no HTTPS redirects.
        var routes: [Route] { whole.listeners[1].allRoutes }

        /// The pool name or response status of each route.
        var targets: [String] { targets(of: routes) }

        func targets(of routes: [Route]) -> [String] {
            routes.map { route in
                switch route.target {
                case .pool(let index): whole.pools[index].name
                case .respond(let response): "\(response.status)"
                case .redirect(let redirect): "\(redirect.status ?? 301)"
                case .split, .named: "split"
                }
            }
        }
    }

    /// Sets the simulated time, and records the resulting expiries as pending changes.
    mutating func advanceTime(to now: Int) {
        time.seconds.withLock { $0 = now }
        translator.advanceTime(to: now, &objects.pendingChanges)
    }

    var hostReservations: [String: HostReservation] { translator.hostReservations }

    mutating func adopt(_ reservations: [String: HostReservation]) {
        translator.adopt(reservations, at: time.seconds.withLock { $0 }, &objects.pendingChanges)
    }

    mutating func join() -> Outcome {
        let changes = objects.takeChanges()
        let outcome = translator.translate(
            objects,
            after: changes,
            for: IngressRouteBuilder.Listener.ingressListeners(in: file)
        )
        let checkFile: (ReferencedFile) -> [ReferencedFileDiagnostic] = { [time] checked in
            guard case .suppliedCertificate(let certificate) = checked, let expiry = certificate.simulatedExpiry,
                time.hasPassed(expiry)
            else { return [] }
            return [ReferencedFileDiagnostic("has expired", isWarning: true)]
        }
        let (whole, diagnostics) = merger.merge(
            outcome.fragmentsAndDiagnostics.fragments,
            into: file,
            checkRegex: { _ in nil },
            checkFile: checkFile
        )
        return Outcome(
            whole: whole,
            diagnostics: (outcome.fragmentsAndDiagnostics.diagnostics + diagnostics).map(\.description),
            ports: Set(outcome.servicePorts.map(\.port.backendListName)),
            writes: outcome.pendingAPIWrites
        )
    }
}

extension InMemoryCertificate {
    /// The expiry time of a simulated certificate, which is its key if that is a number.
    fileprivate var simulatedExpiry: Int? { Int(String(decoding: privateKeyPEM, as: UTF8.self)) }
}

extension Listener {
    var allRoutes: [Route] { Array(routeGroups.joined()) }
}
