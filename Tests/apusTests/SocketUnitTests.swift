import ApusConfiguration
import Base
import Glibc
import TestTraits
import Testing

@testable import apus

@Suite("Reading systemd units", .sockets)
struct SocketUnitTests {
    private func write(_ text: String, to path: String) throws {
        let file = try #require(fopen(path, "w"))
        fputs(text, file)
        fclose(file)
    }

    @Test("sockets are found by name with drop-ins applied, and instances by their enabled units")
    func units() throws {
        var template = Array("/tmp/apus-units-XXXXXX".utf8CString)
        try #require(mkdtemp(&template) != nil)
        let directory = String(decoding: template.dropLast().map { UInt8(bitPattern: $0) }, as: UTF8.self)
        let directories = ["health.socket.d", "apus.target.wants", "later"].map { "\(directory)/\($0)" }
        for directory in directories { try #require(mkdir(directory, 0o700) == 0) }
        let files = [
            "\(directory)/health.socket", "\(directory)/plain.socket", "\(directories[0])/port.conf",
            "\(directories[1])/apus@1.service", "\(directories[1])/apus@3.service", "\(directories[2])/plain.socket",
        ]
        defer {
            for file in files { unlink(file) }
            for directory in directories + [directory] { rmdir(directory) }
        }
        for file in files { try self.write("", to: file) }
        #expect(SystemdSocketUnits(in: [directory]).highestEnabledInstance == 3)
        try self.write("[Socket]\nListenStream=9902\nFileDescriptorName=health\n", to: files[0])
        try self.write("[Socket]\nListenStream = 127.0.0.1:81\nListenStream=/run/a.sock\n", to: files[1])
        #expect(SystemdSocketUnits(in: [directory]).streamAddressesBySocketName["health"] == [.ip("::", port: 9_902)])
        let plain = SystemdSocketUnits(in: [directory]).streamAddressesBySocketName["plain.socket"]
        #expect(plain == [.ip("127.0.0.1", port: 81), .unix("/run/a.sock")])
        try self.write("[Socket]\nListenStream=\nListenStream=[::1]:9000\n", to: files[2])
        #expect(SystemdSocketUnits(in: [directory]).streamAddressesBySocketName["health"] == [.ip("::1", port: 9_000)])
        try self.write("[Socket]\nListenStream=82\n", to: files[5])
        #expect(
            SystemdSocketUnits(in: [directory, directories[2]]).streamAddressesBySocketName["plain.socket"] == [
                .ip("::", port: 82)
            ]
        )
        #expect(SystemdSocketUnits(in: []).streamAddressesBySocketName["health"] == [.ip("::", port: 9_902)])
        #expect(SystemdSocketUnits(in: []).highestEnabledInstance == 1)
    }

    @Test("the port for HTTP/3 is held only where its unit is enabled")
    func http3() throws {
        guard let directory = PrivateTemporaryDirectory() else {
            Issue.record("no folder")
            return
        }
        #expect(SystemdSocketUnits(in: [directory.path]).datagramSocketNames == nil)
        try self.write("", to: "\(directory.path)/apus@.service")
        try self.write(
            "[Socket]\nListenDatagram=443\nFileDescriptorName=https\n",
            to: "\(directory.path)/apus-http3.socket"
        )
        #expect(SystemdSocketUnits(in: [directory.path]).datagramSocketNames == [])
        try #require(mkdir("\(directory.path)/sockets.target.wants", 0o700) == 0)
        try self.write("", to: "\(directory.path)/sockets.target.wants/apus-http3.socket")
        #expect(SystemdSocketUnits(in: [directory.path]).datagramSocketNames == ["https"])
    }

    @Test("the port for HTTPS is held only where its unit is enabled")
    func https() throws {
        guard let directory = PrivateTemporaryDirectory() else {
            Issue.record("no folder")
            return
        }
        #expect(SystemdSocketUnits(in: [directory.path]).streamAddressesBySocketName["https"] != nil)
        try self.write(
            "[Socket]\nListenStream=443\nFileDescriptorName=https\n",
            to: "\(directory.path)/apus-https.socket"
        )
        #expect(SystemdSocketUnits(in: [directory.path]).streamAddressesBySocketName["https"] == nil)
        let wants = "\(directory.path)/sockets.target.wants"
        try #require(mkdir(wants, 0o700) == 0)
        try self.write("", to: "\(wants)/apus-https.socket")
        #expect(SystemdSocketUnits(in: [directory.path]).streamAddressesBySocketName["https"] == [.ip("::", port: 443)])
    }
}
