import ApusConfiguration
import Base

extension Configuration.Syslog {
    /// The maximum length of APP-NAME (RFC 5424 section 6).
    private static let maxTagLength = 48

    /// Parses `syslog`: a server address, or a mapping with all options.
    static func read(_ field: ConfigurationValue) -> Self? {
        var syslog = Self()
        guard case .mapping = field.value else {
            guard let address = field.endpoint(for: .connecting) else { return nil }
            syslog.address = address
            return syslog
        }
        guard let section = ConfigurationSection(field, LogKeys.syslog) else { return nil }
        syslog.address = section.read("address", default: syslog.address) { $0.endpoint(for: .connecting) }
        syslog.transport = section.choice("transport") ?? syslog.transport
        syslog.facility = section.choice("facility") ?? syslog.facility
        syslog.tag = section.read("tag", default: syslog.tag, readTag)
        if case .unix = syslog.address, let transport = section.field("transport") {
            transport.reportWarning(
                "has no effect on a Unix socket; remove it, or name an address such as 10.0.0.5:514"
            )
        }
        return syslog
    }

    private static func readTag(_ field: ConfigurationValue) -> String? {
        let expected = "a name of up to \(maxTagLength) printable ASCII characters without spaces, such as apus"
        guard let tag = field.text(expecting: expected) else { return nil }
        guard !tag.isEmpty, tag.utf8.count <= maxTagLength, tag.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7F }) else {
            field.reportExpected(expected)
            return nil
        }
        return tag
    }
}
