import ApusConfiguration
import Base
import Glibc

/// An nginx TLS backend that responds with the connection number, SNI name and client certificate subject.
struct NginxTLSBackend {
    let address: String
    let port: Int
    private let nginx: ExternalProgram
    private let directory: PrivateDirectory

    /// Starts nginx.
    ///
    /// `more` adds server directives, and `listen` adds parameters to the listen directive.
    init(_ issued: OpenSSLTestCA.Issued, _ more: String = "", listen words: String = "") throws {
        // The socket is created here, so that the kernel chooses the port and connections wait until nginx runs.
        let descriptor = try TestSocket.bind(.ip("127.0.0.1", port: 0))
        defer { close(descriptor) }
        guard listen(descriptor, 128) == 0 else { throw WireError.system("listen", errno) }
        port = TestSocket.port(of: descriptor)
        address = "127.0.0.1:\(port)"
        let directory = try PrivateDirectory()
        self.directory = directory
        let temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
            .map { "\($0)_temp_path \(directory.path)/\($0);" }.joined(separator: " ")
        let configuration = try directory.write(
            "nginx.conf",
            """
            daemon off;
            worker_processes 1;
            pid \(directory.path)/pid;
            error_log \(directory.path)/error.log;
            events { worker_connections 64; }
            http {
                access_log off;
                \(temporary)
                server {
                    listen \(address) ssl \(words);
                    ssl_certificate \(issued.certificate);
                    ssl_certificate_key \(issued.key);
                    \(more)
                    location / { return 200 "$connection|$ssl_server_name|$ssl_client_s_dn"; }
                }
            }
            """
        )
        nginx = try ExternalProgram(
            command: ["nginx", "-e", "\(directory.path)/error.log", "-c", configuration],
            inherited: descriptor,
            environment: ["NGINX=3;"]
        )
    }

    func stop() {
        // After a SIGKILL of the master the worker would go on running.
        nginx.signal(SIGTERM)
        _ = try? nginx.waitForExit()
        _ = try? ExternalProgram("rm", "-rf", directory.path).waitForExit()
    }
}
