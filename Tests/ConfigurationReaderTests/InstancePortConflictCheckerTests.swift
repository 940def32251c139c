import Base
import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite("Port conflicts between instances on one host")
struct InstancePortConflictCheckerTests {
    /// The errors and warnings for a configuration on a host.
    private func problems(_ yaml: String, _ host: LocalMachineInfo) -> [String] {
        var warnings: [String] = []
        do throws(ConfigurationErrors) {
            _ = try Configuration.load(
                yaml: yaml,
                file: "apus.yaml",
                host: host,
                checkRegex: { _ in nil },
                warn: { warnings.append($0.description) }
            )
            return warnings
        } catch {
            return error.errors.map(\.description)
        }
    }

    private func yaml(_ listener: String, _ more: String) -> String {
        """
        listeners: {web: {\(listener), pool: api}}
        pools: {api: {backends: [10.0.0.1:8000]}}
        \(more)
        """
    }

    @Test("a fixed port conflicts unless systemd holds it")
    func fixedPorts() {
        let own = self.yaml("address: 0.0.0.0:8080", "health: {address: 0.0.0.0:9000}")
        #expect(self.problems(own, LocalMachineInfo()) == [])
        let found = self.problems(own, LocalMachineInfo(instanceCount: 2))
        #expect(found.count == 2)
        #expect(found.first?.hasPrefix("apus.yaml:1:") == true)
        #expect(found.first?.contains("listeners.web.address: instances 1 to 2 would all listen on 0.0.0.0:80") == true)
        #expect(found.last?.contains("health.address: instances 1 to 2 would all listen on 0.0.0.0:9000") == true)
        let held = self.yaml("socket: http, address: 0.0.0.0:8080", "health: {socket: health}")
        #expect(self.problems(held, LocalMachineInfo(instanceCount: 2)) == [])
    }

    @Test(arguments: [
        ("health: {address: 0.0.0.0:9902}", true), ("health: {socket: health}", true),
        ("health: {address: 0.0.0.0:81}\nadmin: {address: 127.0.0.1:80}", true),
        ("health: {address: 10.0.0.5:9902}", false), ("health: {address: 0.0.0.0:9903}", false),
        ("health: {socket: health}\nadmin: {address: 'unix:/run/apus/admin.sock'}", false), ("", false),
    ])
    func a_future_second_instance_needs_its_admin_port(sections: String, isWarned: Bool) {
        var host = LocalMachineInfo(systemdAddressesBySocketName: ["health": [.ip("::", port: 9_902)]])
        let text = self.yaml("address: 0.0.0.0:8080", sections)
        #expect(self.problems(text, host) == [])
        host.mayGetSecondInstance = true
        let found = self.problems(text, host).map { $0.contains("warning") && $0.contains("a second instance would") }
        #expect(found == (isWarned ? [true] : []))
    }

    @Test("a systemd address is shared, but an unknown socket name is not")
    func systemdAddresses() {
        let sockets: [String: [Endpoint]] = [
            "http": [.ip("::", port: 80)], "local": [.ip("127.0.0.1", port: 81)],
            "two": [.ip("::", port: 82), .ip("::", port: 83)],
        ]
        func count(_ listener: String, isFound: Bool = false) -> Int {
            let host = LocalMachineInfo(
                instanceCount: 2,
                isInstanceCountDetected: isFound,
                systemdAddressesBySocketName: sockets
            )
            return self.problems(self.yaml(listener, "admin: off"), host).count
        }
        for address in ["0.0.0.0:80", "\"[::]:80\"", "127.0.0.1:81", "0.0.0.0:82"] {
            #expect(count("address: \(address)") == 0)
        }
        for address in ["127.0.0.1:80", "0.0.0.0:81", "0.0.0.0:84"] {
            #expect(count("address: \(address)") == 1)
        }
        #expect(count("socket: https, address: 0.0.0.0:443") == 0)
        #expect(count("socket: https, address: 0.0.0.0:443", isFound: true) == 1)
        #expect(count("socket: https, address: 0.0.0.0:80", isFound: true) == 0)
    }

    @Test(
        "per-instance ports must not overlap other ports",
        arguments: [
            ("admin: {address: 127.0.0.1:9901}", 2, "admin.address: instance 2 would have port 9902"),
            ("admin: {address: 127.0.0.1:9901}", 1, nil),
            ("", 2, "health.socket: instance 2 would have port 9902 for admin.address, which health.socket uses"),
            ("admin: {address: 127.0.0.1:9902}", 1, "admin.address: instance 1 would have port 9902"),
            ("admin: {address: 127.0.0.1:9903}", 1_000, nil), ("admin: {address: unix:/run/a.sock}", 1_000, nil),
            (
                "admin: {address: 127.0.0.1:7944}\ncluster: {insecure: true, address: 0.0.0.0:7946}", 3,
                "admin.address: instance 3 would have port 7946 for admin.address, which cluster.address uses"
            ),
            ("admin: {address: 127.0.0.1:7944}\ncluster: {insecure: true, address: 0.0.0.0:7946}", 2, nil),
            ("admin: {address: 127.0.0.1:65535}", 2, "admin.address: instance 2 would have port 65536"),
            (
                "admin: {address: [unix:/run/a.sock, 127.0.0.1:9901]}", 2,
                "admin.address[1]: instance 2 would have port 9902 for admin.address[1], which health.socket uses"
            ),
            (
                "admin: {address: [127.0.0.1:9910, 127.0.0.1:9912]}", 3,
                "admin.address[0]: instance 3 would have port 9912 for admin.address[0], which admin.address[1] uses"
            ),
            ("admin: {address: [127.0.0.1:9910, 127.0.0.1:9912]}", 2, nil),
            (
                "admin: {address: 127.0.0.1:9905}\nmetrics: {address: 0.0.0.0:9903}", 3,
                "metrics.address: instance 3 would have port 9905 for metrics.address, which admin.address uses"
            ),
            (
                "admin: off\nmetrics: {address: 0.0.0.0:9901}", 2,
                "metrics.address: instance 2 would have port 9902 for metrics.address, which health.socket uses"
            ),
        ] as [(String, Int, String?)]
    )
    func perInstancePorts(more: String, instances: Int, problem: String?) {
        let yaml = self.yaml("socket: http", "health: {socket: health}\n\(more)")
        let host = LocalMachineInfo(
            instanceCount: instances,
            systemdAddressesBySocketName: ["health": [.ip("::", port: 9_902)]]
        )
        let found = self.problems(yaml, host)
        #expect(found.count == (problem == nil ? 0 : 1))
        if let problem { #expect(found.first?.contains(problem) == true) }
    }

    @Test("a conflict is only a warning if the instance count was detected")
    func warning() {
        let host = LocalMachineInfo(instanceCount: 2, isInstanceCountDetected: true)
        let found = self.problems(self.yaml("address: 0.0.0.0:8080", ""), host)
        #expect(found.count == 1)
        #expect(found.first?.contains("warning: listeners.web.address") == true)
    }

    @Test("UDP listeners are shared without systemd")
    func datagrams() {
        let yaml = self.yaml("address: 0.0.0.0:53, protocol: udp", "")
        #expect(self.problems(yaml, LocalMachineInfo(instanceCount: 2)) == [])
    }

    @Test("addresses in use are reported with their keys, for each instance")
    func takenPorts() {
        let yaml = self.yaml("socket: http", "admin: {address: 127.0.0.1:9901}\ncluster: {insecure: true}")
        func problems(_ taken: [Int], _ use: LocalMachineInfo.AddressUse, isWarning: Bool = false) -> [String] {
            let host = LocalMachineInfo(
                instanceCount: 2,
                systemdAddressesBySocketName: ["http": [.ip("::", port: 80)]]
            ) {
                address,
                wanted in
                guard case .ip(_, let port) = address, taken.contains(port), wanted == use else { return nil }
                return ReferencedFileDiagnostic("taken by nginx", isWarning: isWarning)
            }
            return self.problems(yaml, host)
        }
        #expect(problems([81], .tcp) == [])
        #expect(problems([80], .tcp) == [])
        #expect(problems([80], .systemd).first?.contains("listeners.web.socket: [::]:80: taken by nginx") == true)
        #expect(problems([9_902], .tcp).first?.contains("admin.address: 127.0.0.1:9902: taken by nginx") == true)
        let gossip = problems([7_947], .udp, isWarning: true)
        #expect(gossip.count == 1 && gossip.first?.contains("warning") == true)
        #expect(gossip.first?.contains(":7947: taken by nginx") == true)
    }

    @Test("a file in a directory hidden from the service is an error, whatever its permissions")
    func hiddenFiles() {
        let yaml = self.yaml("address: 0.0.0.0:80", "cluster: {key_file: /var/tmp/a/cluster.key}")
        var host = LocalMachineInfo()
        #expect(self.problems(yaml, host) == [])
        host.inaccessibleDirectories = ["/var/tmp"]
        let found = self.problems(yaml, host)
        #expect(found.count == 1)
        #expect(
            found.first?.contains("cluster.key_file: /var/tmp/a/cluster.key: the service cannot access /var/tmp; move")
                == true
        )
    }
}
