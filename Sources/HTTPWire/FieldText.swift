/// Rules for the text of fields that did not come as lines, such as those of HTTP/2 (RFC 9113 sections 8.2.1 and 8.3.1).
///
/// Text that keeps them means the same once it is written as a line, and cannot begin another line.
package enum FieldText {
    /// Whether a field's name is a token without upper-case letters.
    package static func isName(_ name: UnsafeRawBufferPointer) -> Bool {
        !name.isEmpty && name.allSatisfy { ByteClass.isToken($0) && $0 &- 0x41 >= 26 }
    }

    /// Whether a value has no control characters but tabs, and no white space around it.
    package static func isValue(_ value: UnsafeRawBufferPointer) -> Bool {
        guard let base = value.baseAddress, let first = value.first, let last = value.last else { return true }
        guard !ByteClass.isBlank(first), !ByteClass.isBlank(last) else { return false }
        var position = base.firstControl(from: 0, to: value.count)
        while position < value.count, base[octet: position] == Octet.tab {
            position = base.firstControl(from: position &+ 1, to: value.count)
        }
        return position == value.count
    }

    /// The first offset from `start` on whose byte is a CR, else the end of the text.
    package static func lineEnd(in text: UnsafeRawBufferPointer, from start: Int) -> Int {
        self.first(Octet.carriageReturn, in: text, from: start)
    }

    /// The first offset from `start` on whose byte is this control character, else the end of the text.
    static func first(_ control: UInt8, in text: UnsafeRawBufferPointer, from start: Int) -> Int {
        guard let base = text.baseAddress else { return text.count }
        var position = base.firstControl(from: start, to: text.count)
        while position < text.count, base[octet: position] != control {
            position = base.firstControl(from: position &+ 1, to: text.count)
        }
        return position
    }

    package static func isToken(_ text: UnsafeRawBufferPointer) -> Bool {
        !text.isEmpty && text.allSatisfy { ByteClass.isToken($0) }
    }

    /// Whether text could be the value of Host: a host, with a port if it has one.
    package static func isHost(_ text: UnsafeRawBufferPointer) -> Bool {
        text.baseAddress.map { HostAndPort.hostEnd($0, from: 0, to: text.count) > 0 } ?? false
    }

    /// Whether text could be a request's target: UTF-8 without control characters, spaces and `#`.
    package static func isTarget(_ text: UnsafeRawBufferPointer) -> Bool {
        !text.isEmpty && text.allSatisfy { ByteClass.isTarget($0) || $0 >= 0x80 } && isUTF8(text)
    }

    /// Whether text is valid UTF-8.
    static func isUTF8(_ text: UnsafeRawBufferPointer) -> Bool {
        text.allSatisfy { $0 < 0x80 } || String(validating: text, as: UTF8.self) != nil
    }
}

extension String {
    /// A field's name, in lower case as HTTP/2 has it.
    package init(lowercase name: UnsafeRawBufferPointer) {
        self.init(unsafeUninitializedCapacity: name.count) { buffer in
            for index in 0..<name.count { buffer[index] = ASCII.lowered(name[index]) }
            return name.count
        }
    }
}
