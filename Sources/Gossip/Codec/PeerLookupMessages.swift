extension PayloadWriter {
    /// Appends a DNS lookup request.
    @discardableResult
    mutating func writeLookupRequest(_ question: PeerLookupResult.Question) -> Bool {
        let mark = beginMessage(.nameRequest)
        self.writeQuestion(question)
        return end(mark)
    }

    /// Appends a DNS question and its answer.
    @discardableResult
    mutating func writeLookupResponse(_ list: PeerLookupResult, to question: PeerLookupResult.Question) -> Bool {
        let mark = beginMessage(.nameResponse)
        self.writeQuestion(question)
        writeVarint(list.age.wholeMilliseconds)
        writeAddresses(of: list.addresses)
        writeVarint(UInt64(list.services.count))
        for service in list.services {
            writeString(service.target)
            for number in [service.port, service.priority, service.weight] { writeVarint(UInt64(number)) }
            writeAddresses(of: service.addresses)
        }
        writeBytes(list.text[...])
        return end(mark)
    }

    private mutating func writeQuestion(_ question: PeerLookupResult.Question) {
        writeByte(question.kind.rawValue)
        writeString(question.name)
    }

    private mutating func writeAddresses(of list: [[UInt8]]) {
        writeVarint(UInt64(list.count))
        for address in list {
            writeByte(UInt8(address.count))
            writeBytes(address[...])
        }
    }
}

extension PayloadReader {
    /// Reads a DNS lookup request.
    mutating func readLookupQuestion() -> PeerLookupResult.Question? {
        guard let kind = readByte().flatMap(PeerLookupResult.Question.Kind.init(rawValue:)), let name = readString()
        else {
            return nil
        }
        return PeerLookupResult.Question(kind, of: name)
    }

    /// Reads the DNS answer that follows the question.
    mutating func readLookupResult() -> PeerLookupResult? {
        guard let age = readVarint(max: PayloadFormat.maxTimestampMilliseconds), let addresses = readAddressList(),
            let count = readEntryCount(ofAtLeast: 5)
        else { return nil }
        var list = PeerLookupResult(age: .milliseconds(Int64(age)), addresses: addresses)
        for _ in 0..<count {
            guard let target = readString(), let port = readVarint16(), let priority = readVarint16(),
                let weight = readVarint16(),
                let addresses = readAddressList()
            else { return nil }
            list.services.append(
                PeerLookupResult.Service(
                    target: target,
                    port: port,
                    priority: priority,
                    weight: weight,
                    addresses: addresses
                )
            )
        }
        list.text = readBytes(remaining).map(Array.init) ?? []
        return list
    }

    private mutating func readVarint16() -> UInt16? { readVarint(max: UInt64(UInt16.max)).map { UInt16($0) } }

    private mutating func readAddressList() -> [[UInt8]]? {
        guard let count = readEntryCount(ofAtLeast: 5) else { return nil }
        var list: [[UInt8]] = []
        for _ in 0..<count {
            guard let size = readByte(), size == 4 || size == 16, let bytes = readBytes(Int(size)) else { return nil }
            list.append(Array(bytes))
        }
        return list
    }
}
