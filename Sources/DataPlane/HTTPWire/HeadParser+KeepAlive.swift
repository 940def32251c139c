extension HeadParser {
    /// The seconds that the last parsed head announces in `Keep-Alive: timeout=N`, if any.
    package func keepAliveTimeout(in bytes: UnsafeRawBufferPointer) -> UInt32? {
        let parameters: [UInt8] = joinedValues(of: "keep-alive", in: bytes).filter {
            $0 > 0x20 && $0 != UInt8(ascii: "\"")
        }
        return parameters.split { $0 == Octet.comma || $0 == UInt8(ascii: ";") }.compactMap { parameter in
            let text: String = String(decoding: parameter, as: UTF8.self).lowercased()
            return text.hasPrefix("timeout=") ? UInt32(text.dropFirst(8).prefix { $0 != "." }) : nil
        }.min()
    }
}
