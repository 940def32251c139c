import Glibc

/// A test CA backed by the openssl command.
struct OpenSSLTestCA {
    let directory: PrivateDirectory
    /// The path of the CA certificate.
    let certificate: String
    private let key: String

    /// Creates a root CA, or an intermediate signed by `parent`.
    init(_ name: String = "Test Authority", under parent: OpenSSLTestCA? = nil, days: Int = 10) throws {
        self.directory = try PrivateDirectory()
        self.certificate = "\(self.directory.path)/ca.pem"
        self.key = "\(self.directory.path)/ca.key"
        let words = [
            "openssl",
            "req",
            "-x509",
            "-newkey",
            "ec",
            "-pkeyopt",
            "ec_paramgen_curve:prime256v1",
            "-nodes",
            "-days",
            "\(days)",
            "-subj",
            "/CN=\(name)",
            "-keyout",
            self.key,
            "-out",
            self.certificate,
        ]
        let parentArguments = parent.map { ["-CA", $0.certificate, "-CAkey", $0.key] } ?? []
        let result = try ExternalProgram(command: words + parentArguments).waitForExit()
        guard result.status == 0 else { throw WireError.malformed(result.text) }
    }

    /// A certificate with its key.
    struct Issued {
        let certificate: String
        let key: String

        /// The YAML for one entry of `certificates`.
        var yaml: String { "{certificate: \(self.certificate), key: \(self.key)}" }
    }

    /// Issues a certificate for optional SANs such as `DNS:a.example`, replacing any with the same file name.
    ///
    /// `key` is openssl's key specification.
    func issue(
        _ file: String,
        _ names: String,
        subject: String? = nil,
        usage: String = "serverAuth,clientAuth",
        key: [String] = ["ec", "-pkeyopt", "ec_paramgen_curve:prime256v1"]
    ) throws -> Issued {
        let issued = Issued(
            certificate: "\(self.directory.path)/\(file).pem",
            key: "\(self.directory.path)/\(file).key"
        )
        let alternatives = names.isEmpty ? [] : ["-addext", "subjectAltName=\(names)"]
        let words = [
            "openssl",
            "req",
            "-x509",
            "-CA",
            self.certificate,
            "-CAkey",
            self.key,
            "-nodes",
            "-days",
            "5",
            "-subj",
            subject ?? "/CN=\(file)",
            "-addext",
            "extendedKeyUsage=\(usage)",
            "-addext",
            "basicConstraints=CA:FALSE",
            "-keyout",
            "\(issued.key).new",
            "-out",
            "\(issued.certificate).new",
        ]
        let result = try ExternalProgram(command: words + ["-newkey"] + key + alternatives).waitForExit()
        guard result.status == 0 else { throw WireError.malformed(result.text) }
        // Replaced in one step, so that no reader sees an incomplete file.
        rename("\(issued.key).new", issued.key)
        rename("\(issued.certificate).new", issued.certificate)
        return issued
    }

    /// Issues a certificate that expires soon.
    func issue(_ file: String, seconds: Int) throws -> Issued {
        let base = "\(self.directory.path)/\(file)"
        _ = try self.directory.write("\(file).db", "")
        let configuration = try self.directory.write(
            "\(file).cnf",
            """
            [ca]
            default_ca = this
            [this]
            database = \(base).db
            new_certs_dir = \(self.directory.path)
            rand_serial = yes
            default_md = sha256
            policy = any
            [any]
            commonName = supplied
            """
        )
        let script = """
            set -e
            openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=\(file) \
                -keyout \(base).key -out \(base).csr
            openssl ca -batch -notext -config \(configuration) -cert \(self.certificate) -keyfile \(self.key) \
                -in \(base).csr -out \(base).pem -enddate $(date -u -d '+\(seconds) seconds' +%Y%m%d%H%M%SZ)
            """
        let result = try ExternalProgram("sh", "-c", script).waitForExit()
        guard result.status == 0 else { throw WireError.malformed(result.text) }
        return Issued(certificate: "\(base).pem", key: "\(base).key")
    }

    /// Writes a CRL that revokes the given certificates and returns its path.
    func revoke(_ revoked: [Issued] = [], seconds: Int = 3_600) throws -> String {
        let base = "\(self.directory.path)/revoked"
        _ = try self.directory.write("revoked.db", "")
        let configuration = try self.directory.write(
            "revoked.cnf",
            "[ca]\ndefault_ca = this\n[this]\ndatabase = \(base).db\ndefault_md = sha256\n"
        )
        let command = "openssl ca -config \(configuration) -cert \(self.certificate) -keyfile \(self.key)"
        let commands = revoked.map { "\(command) -revoke \($0.certificate)" }
        let last = "\(command) -gencrl -crlsec \(seconds) -out \(base).new"
        let result = try ExternalProgram("sh", "-c", (["set -e"] + commands + [last]).joined(separator: "\n"))
            .waitForExit()
        guard result.status == 0 else { throw WireError.malformed(result.text) }
        rename("\(base).new", "\(base).pem")
        return "\(base).pem"
    }

    /// Removes all files.
    func remove() { self.directory.remove() }
}
