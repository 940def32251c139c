extension ErrorMessageTests {
    private static func listener(_ more: String) -> String {
        Sample.listener("tls: {certificates: [/a.pem], \(more)}")
    }

    static let listenerTLS: [ErrorCase] = [
        ErrorCase(
            Sample.listener("tls: {}"),
            "8:10",
            "listeners.web.tls.certificates: required key is missing; a TLS listener needs a certificate, such as "
                + "{certificate: FILE, key: FILE}, or 'auto'"
        ),
        ErrorCase(
            Sample.listener("tls: {certificates: []}"),
            "8:25",
            "listeners.web.tls.certificates: must be a list of certificates, got an empty list"
        ),
        ErrorCase(
            Sample.listener("tls: {certificate: /a.pem, certificates: [/a.pem]}"),
            "8:11",
            #"listeners.web.tls.certificate: unknown key; did you mean "certificates"?"#
        ),
        ErrorCase(
            Sample.listener("tls: {certificates: [a.pem]}"),
            "8:26",
            "listeners.web.tls.certificates[0]: must be the absolute path of a file with a certificate and its key, "
                + "got a.pem"
        ),
        ErrorCase(
            Sample.listener("tls: {certificates: [{key: /a.key}]}"),
            "8:26",
            "listeners.web.tls.certificates[0].certificate: required key is missing; the file with the certificate "
                + "and its intermediates"
        ),
        ErrorCase(
            Sample.listener("tls: {certificates: [{certificate: /a.pem, key: a.key}]}"),
            "8:53",
            "listeners.web.tls.certificates[0].key: must be the absolute path of a file, got a.key"
        ),
        ErrorCase(
            listener("minimum_version: 1.1"),
            "8:52",
            #"listeners.web.tls.minimum_version: must be 1.2 or 1.3, got 1.1; did you mean "1.2"?"#
        ),
        ErrorCase(
            listener("minimum_version: 1.3, ciphers: [AES128-SHA]"),
            "8:66",
            "listeners.web.tls.ciphers: applies only to TLS 1.2; remove it or set minimum_version to 1.2"
        ),
        ErrorCase(
            listener("client_certificates: {mode: optional}"),
            "8:56",
            "listeners.web.tls.client_certificates.ca: required key is missing; the CA file that verifies client "
                + "certificates"
        ),
        ErrorCase(
            listener("client_certificates: {ca: /ca.pem, mode: option}"),
            "8:76",
            "listeners.web.tls.client_certificates.mode: must be required or optional, got option; did you mean "
                + #""optional"?"#
        ),
        ErrorCase(
            listener("hsts: {preload: true}"),
            "8:51",
            "listeners.web.tls.hsts.preload: needs include_subdomains: true and a max_age of 8760h or more"
        ),
        ErrorCase(
            listener("hsts: {max_age: 500ms}"),
            "8:51",
            "listeners.web.tls.hsts.max_age: must be whole seconds, such as 31536000s; 0s clears the HSTS policy"
        ),
        ErrorCase(
            listener("handshakes: {limit: 0}"),
            "8:55",
            "listeners.web.tls.handshakes.limit: must be 1 to 1000000, got 0"
        ),
        ErrorCase(
            listener("alpn: [h2]"),
            "8:10",
            "listeners.web.tls: 'alpn' applies only to TCP listeners; remove it, and set 'http2: "
                + "false' for HTTP/1.1 only"
        ),
    ]

    static let poolTLS: [ErrorCase] = [
        ErrorCase(
            Sample.pool("protocol: auto"),
            "8:15",
            "pools.api.protocol: 'auto' is negotiated by ALPN; add 'tls', or use http1 or h2"
        ),
        ErrorCase(
            Sample.pool("tls: {server_name: 10.0.0.1}"),
            "8:24",
            "pools.api.tls.server_name: must be a host name such as app.example, got 10.0.0.1"
        ),
        ErrorCase(
            Sample.pool("tls: {minimum_version: 1.3, ciphers: [AES128-SHA]}"),
            "8:42",
            "pools.api.tls.ciphers: applies only to TLS 1.2; remove it or set minimum_version to 1.2"
        ),
        ErrorCase(
            Sample.pool("tls: {key: /a.key}"),
            "8:16",
            "pools.api.tls.key: requires 'certificate'; remove it or add a certificate"
        ),
        ErrorCase(
            Sample.pool("tls: {verify: false, ca: /ca.pem}"),
            "8:30",
            "pools.api.tls.ca: has no effect with 'verify: false'; remove 'ca' or enable 'verify'"
        ),
        ErrorCase(
            Sample.backends("backends: [\"unix:/run/a.sock\"]", "tls: {}"),
            "8:10",
            #"pools.api.tls: needs 'server_name', since "unix:/run/a.sock" has no host name or IP"#
        ),
        ErrorCase(
            Sample.pool("tls: {verify: maybe}"),
            "8:19",
            "pools.api.tls.verify: must be true or false, got maybe"
        ),
    ]
}
