import ApusConfiguration

/// The steps of the protocol checks, each of which ends its session in a way that servers do not log as an error.
extension HealthCheck.Step {
    static let redis: [Self] = [.send(Array("*1\r\n$4\r\nPING\r\n".utf8)), .expect(.bytes(Array("+PONG\r\n".utf8)))]

    /// An anonymous LDAPv3 bind that must succeed, then an unbind (RFC 4511 sections 4.2 and 4.3).
    static let ldap: [Self] = [
        .send([0x30, 12, 0x02, 1, 1, 0x60, 7, 0x02, 1, 3, 0x04, 0, 0x80, 0]),
        // A BER length takes up to five bytes; Active Directory uses the longest form.
        .expect(.regex(#"(?s)^\x30.{1,5}\x02\x01\x01\x61.{1,5}\x0a\x01\x00"#)),
        .send([0x30, 5, 0x02, 1, 2, 0x42, 0]),
    ]

    /// The greeting, HELO and QUIT, each of which needs a 2xx reply (RFC 5321 section 4.2).
    static func smtp(host: String) -> [Self] {
        let lastLine: Self = .expect(.regex(#"(?m)^2\d\d( [^\r\n]*)?\r?\n"#))
        return [lastLine, .send(Array("HELO \(host)\r\n".utf8)), lastLine, .send(Array("QUIT\r\n".utf8)), lastLine]
    }

    /// The server's greeting and, with a user, a login without a password and COM_QUIT.
    ///
    /// Each packet begins with a three-byte length and a sequence number.
    static func mysql(user: String?) -> [Self] {
        let greeting: Self = .expect(.regex(#"(?s)^..\x00\x00\x0a"#))
        guard let user else { return [greeting] }
        // CLIENT_PROTOCOL_41, CLIENT_SECURE_CONNECTION and CLIENT_PLUGIN_AUTH, packets of up to 16 MiB, and utf8.
        var login: [UInt8] = [0, 0x82, 0x08, 0, 0, 0, 0, 1, 33]
        login += repeatElement(0, count: 23)
        login += "\(user)\0\0mysql_native_password\0".utf8
        return [
            greeting, .send([UInt8(login.count), 0, 0, 1] + login), .expect(.regex(#"(?s)^..\x00\x02[\x00\xfe]"#)),
            // If the account uses another plugin, the server sends an AuthSwitchRequest. The password is empty again.
            .sendIf(.regex(#"(?s)^..\x00\x02\xfe"#), [0, 0, 0, 3]), .expect(.regex(#"(?s)^..\x00[\x02\x04]\x00"#)),
            .send([1, 0, 0, 0, 1]),
        ]
    }

    /// A startup message of protocol 3.0, which must get an authentication message.
    static func postgresql(user: String) -> [Self] {
        let parameters: [UInt8] = Array("user\0\(user)\0\0".utf8)
        return [
            .send([0, 0, 0, UInt8(8 + parameters.count), 0, 3, 0, 0] + parameters),
            // A server that needs no password continues up to ReadyForQuery or an error, and would log an earlier close.
            .expect(.regex(#"(?s)^R\x00\x00..\x00{3}([^\x00]|.+(Z\x00{3}\x05|[SV]FATAL))"#)),
        ]
    }
}
