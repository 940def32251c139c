/// Writes DER (ITU-T X.690).
package enum DERWriter {
    /// A value of at most 16 MiB with its tag.
    package static func value(_ tag: UInt8, _ content: [UInt8]) -> [UInt8] {
        let count = content.count
        let size = [count >> 16, count >> 8, count].map { UInt8($0 & 0xFF) }.drop { $0 == 0 }
        return [tag] + (count < 0x80 ? [UInt8(count)] : [0x80 | UInt8(size.count)] + size) + content
    }
}
