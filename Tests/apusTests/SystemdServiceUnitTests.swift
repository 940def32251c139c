import FoundationEssentials
import TestTraits
import Testing

@testable import apus

@Suite(.sockets)
struct SystemdServiceUnitTests {
    /// Reads the packaged unit with drop-ins, which are keyed by their paths in a unit directory.
    private func unit(_ dropIns: [String: String] = [:], instance: Int = 1) throws -> SystemdServiceUnit {
        let root = FileManager.default.temporaryDirectory.appending(path: "apus-units-\(UUID())")
        defer { try? FileManager.default.removeItem(at: root) }
        for (path, text) in dropIns {
            let file = root.appending(path: path)
            let directory = file.deletingLastPathComponent()
            try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
            try "[Service]\n\(text)\n".write(to: file, atomically: false, encoding: .utf8)
        }
        let packaged = Manual.root.appending(path: "Packaging/systemd")
        return SystemdServiceUnit(instance: instance, in: [packaged.path, root.path])
    }

    @Test(arguments: [
        ("", "/var/log/apus/a.log", true), ("", "/var/log/apus/shop/a.log", true), ("", "/dev/stdout", true),
        ("", "/run/apus/admin.sock", true), ("", "/var/lib/apus/a.log", true), ("", "/tmp/a.log", true),
        ("", "/var/log/apus-old/a.log", false), ("", "/proc/../a.log", false), ("", "/run/user/1/a.log", false),
        ("ReadWritePaths = /opt -/srv/logs/", "/srv/logs/a.log", true),
        ("ReadWritePaths=/opt \\\n  \"/srv/my logs\"", "/srv/my logs/a.log", true),
        ("ReadWritePaths=/srv/logs\nReadWritePaths=/opt", "/srv/logs/a.log", true),
        ("ReadWritePaths=/srv/logs\nReadWritePaths=", "/srv/logs/a.log", false),
        ("#ReadWritePaths=/srv/logs", "/srv/logs/a.log", false),
        ("ReadWritePaths=/run/user/1", "/run/user/1/a.log", false),
        ("ReadWritePaths=/run/user/1\nProtectHome=read-only", "/run/user/1/a.log", true),
        ("LogsDirectory=shop", "/var/log/shop/a.log", true), ("BindPaths=/opt:/srv/logs", "/srv/logs/a.log", true),
        ("ProtectSystem=full", "/srv/logs/a.log", true), ("ProtectSystem=full", "/etc/a.log", false),
    ])
    func the_sandbox_decides_what_is_writable(dropIn: String, path: String, isWritable: Bool) throws {
        let unit = try self.unit(["apus@.service.d/override.conf": dropIn])
        #expect((unit.sandboxError(writing: path) == nil) == isWritable)
    }

    @Test func an_instance_has_its_own_drop_ins() throws {
        let dropIns = ["apus@2.service.d/logs.conf": "ReadWritePaths=/srv"]
        let units = try [1, 2].map { try self.unit(dropIns, instance: $0) }
        #expect(units[1].sandboxError(writing: "/srv/a.log") == nil)
        let error = HostConfigurationEnvironment.writeAccessError(forFile: "/srv/a.log", units: units)
        #expect(error?.contains("ReadWritePaths=/srv ") == true)
    }

    @Test func systemd_creates_a_missing_log_directory() throws {
        let unit = try self.unit(["apus@.service.d/logs.conf": "LogsDirectory=apus-missing"])
        #expect(unit.userName == "apus")
        let path = "/var/log/apus-missing/a.log"
        #expect(HostConfigurationEnvironment.writeAccessError(forFile: path, units: [unit]) == nil)
        #expect(HostConfigurationEnvironment.writeAccessError(forFile: path, units: []) != nil)
    }
}
