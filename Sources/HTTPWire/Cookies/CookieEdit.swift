/// An edit applied to a named cookie before the request is forwarded.
package enum CookieEdit {
    /// Copies the Cookie headers unchanged.
    case none
    /// Removes the named cookie, which belongs to the proxy.
    case remove(UnsafeRawBufferPointer)
    /// Strips a leading sticky session tag from the named cookie's value.
    case untag(UnsafeRawBufferPointer)

    var name: UnsafeRawBufferPointer {
        switch self {
        case .none: UnsafeRawBufferPointer(start: nil, count: 0)
        case .remove(let name), .untag(let name): name
        }
    }
}

extension HeadParser {
    /// Writes the request's Cookie headers with `edit` applied and `internalCookie` removed.
    ///
    /// Headers left empty are omitted.
    @inline(never)
    func writeCookies(
        _ writer: inout ByteWriter,
        _ base: UnsafeRawPointer,
        _ edit: CookieEdit,
        removing own: UnsafeRawBufferPointer
    ) {
        let head = UnsafeRawBufferPointer(start: base, count: headLength)
        for index in 0..<fieldCount where results.pointee.fields[index].known == .cookie {
            guard !isNamedByConnection(index, base) else { continue }
            let field = results.pointee.fields[index]
            var cookies = CookiePairs(field.value.slice(of: head))
            var isEmpty = true
            while let pair = cookies.next() {
                if !own.isEmpty, pair.hasName(own) { continue }
                let isMeant = !edit.name.isEmpty && pair.hasName(edit.name)
                if isMeant, case .remove = edit { continue }
                // Keep the header name as the client wrote it, then join the remaining cookies with "; ".
                if isEmpty {
                    writer.write(base + field.line.offset, count: field.value.offset &- field.line.offset)
                } else {
                    writer.write("; ")
                }
                isEmpty = false
                if isMeant, case .untag = edit {
                    writer.write(pair.beforeValue)
                    StickyCookieTag.withoutTag(pair.value) { writer.write($0) }
                } else {
                    writer.write(pair.text)
                }
            }
            if !isEmpty { writer.write("\r\n") }
        }
    }
}
