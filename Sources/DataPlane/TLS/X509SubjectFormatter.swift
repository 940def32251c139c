import Cryptography

/// Formats a certificate's subject per RFC 2253, most specific part first, as OpenSSL and Envoy do.
package enum X509SubjectFormatter {
    /// Subjects are truncated to this many bytes.
    private static let maxSubjectLength = 4_096

    /// Returns the subject or issuer of a DER certificate, or an empty string if it is malformed.
    package static func format(der: [UInt8], formatsIssuer: Bool = false) -> String {
        guard let certificate = DERReader(der[...]).peek(tag: 0x30), let fields = DERReader(certificate).peek(tag: 0x30)
        else { return "" }
        var reader = DERReader(fields)
        // Skip to the subject or issuer. The field order is version, serial number, algorithm, issuer, validity,
        // subject (RFC 5280 section 4.1).
        _ = reader.readValue(tag: 0xA0)
        for tag: UInt8 in formatsIssuer ? [0x02, 0x30] : [0x02, 0x30, 0x30, 0x30] {
            guard reader.readValue(tag: tag) != nil else { return "" }
        }
        guard let subject = reader.readValue(tag: 0x30) else { return "" }
        var parts: [String] = []
        var relatives = DERReader(subject)
        while let relative = relatives.readValue(tag: 0x31) {
            var attributes: [String] = []
            var reader = DERReader(relative)
            while let attribute = reader.readValue(tag: 0x30) {
                guard let text = self.formatAttribute(attribute) else { return "" }
                attributes.append(text)
            }
            parts.append(attributes.reversed().joined(separator: "+"))
        }
        let text = Array(parts.reversed().joined(separator: ",").utf8)
        guard text.count > self.maxSubjectLength else { return String(decoding: text, as: UTF8.self) }
        // Do not truncate inside an escape sequence, which would change the meaning of the following character.
        let cut = text.prefix(self.maxSubjectLength)
        let end = cut.suffix(2).firstIndex(of: UInt8(ascii: "\\")) ?? cut.endIndex
        return String(decoding: cut[..<end], as: UTF8.self)
    }

    private static func formatAttribute(_ attribute: ArraySlice<UInt8>) -> String? {
        var reader = DERReader(attribute)
        guard let type = reader.readValue(tag: 0x06) else { return nil }
        let (identifier, whole) = (DERReader.dottedOID(type), reader.remainingBytes)
        guard let name = self.attributeNames[identifier], let tag = whole.first, let value = reader.readValue(tag: tag),
            let text = self.decodeASN1String(value, tag: tag)
        else {
            let digits = whole.map { ($0 < 16 ? "0" : "") + String($0, radix: 16, uppercase: true) }
            return "\(identifier)=#\(digits.joined())"
        }
        return "\(name)=\(self.escaped(text))"
    }

    /// Decodes an ASN.1 string; returns nil for other types.
    private static func decodeASN1String(_ value: ArraySlice<UInt8>, tag: UInt8) -> String? {
        func wide(_ size: Int) -> String? {
            guard value.count.isMultiple(of: size) else { return nil }
            var text = ""
            for start in stride(from: value.startIndex, to: value.endIndex, by: size) {
                let code = value[start..<(start + size)].reduce(UInt32(0)) { $0 << 8 | UInt32($1) }
                guard let scalar = Unicode.Scalar(code) else { return nil }
                text.unicodeScalars.append(scalar)
            }
            return text
        }
        return switch tag {
        case 0x0C: String(validating: value, as: UTF8.self)
        case 0x12, 0x13, 0x14, 0x16, 0x1A: wide(1)
        case 0x1E: wide(2)
        case 0x1C: wide(4)
        default: nil
        }
    }

    /// Escapes a value per RFC 2253 section 2.4, with bytes outside printable ASCII in hexadecimal.
    static func escaped(_ text: String) -> String {
        var escaped = ""
        let bytes = Array(text.utf8)
        for (index, byte) in bytes.enumerated() {
            let isAtEdge = index == 0 || index == bytes.count - 1
            switch byte {
            case UInt8(ascii: ","), UInt8(ascii: "+"), UInt8(ascii: "\""), UInt8(ascii: "\\"), UInt8(ascii: "<"),
                UInt8(ascii: ">"), UInt8(ascii: ";"):
                escaped += "\\\(Character(UnicodeScalar(byte)))"
            case UInt8(ascii: " ") where isAtEdge, UInt8(ascii: "#") where index == 0:
                escaped += "\\\(Character(UnicodeScalar(byte)))"
            case 0x20...0x7E: escaped.unicodeScalars.append(UnicodeScalar(byte))
            default: escaped += "\\" + (byte < 16 ? "0" : "") + String(byte, radix: 16, uppercase: true)
            }
        }
        return escaped
    }

    /// Names of attributes by object identifier, as OpenSSL has them; others are written as numbers.
    private static let attributeNames = [
        "2.5.4.3": "CN", "2.5.4.4": "SN", "2.5.4.5": "serialNumber", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST",
        "2.5.4.9": "street", "2.5.4.10": "O", "2.5.4.11": "OU", "2.5.4.12": "title", "2.5.4.13": "description",
        "2.5.4.15": "businessCategory", "2.5.4.16": "postalAddress", "2.5.4.17": "postalCode",
        "2.5.4.18": "postOfficeBox", "2.5.4.20": "telephoneNumber", "2.5.4.41": "name", "2.5.4.42": "GN",
        "2.5.4.43": "initials", "2.5.4.44": "generationQualifier", "2.5.4.45": "x500UniqueIdentifier",
        "2.5.4.46": "dnQualifier", "2.5.4.49": "distinguishedName", "2.5.4.51": "houseIdentifier",
        "2.5.4.65": "pseudonym", "2.5.4.72": "role", "0.9.2342.19200300.100.1.1": "UID",
        "0.9.2342.19200300.100.1.3": "mail", "0.9.2342.19200300.100.1.25": "DC",
        "1.2.840.113549.1.9.1": "emailAddress", "1.2.840.113549.1.9.2": "unstructuredName",
        "1.2.840.113549.1.9.8": "unstructuredAddress",
    ]
}
