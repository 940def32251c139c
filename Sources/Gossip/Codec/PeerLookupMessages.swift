extension PayloadWriter {
    /// Appends a DNS lookup request.
    @discardableResult
    mutating func nameRequest(_ question: PeerLookupResult.Question) -> Bool {
        let mark = begin(.nameRequest)
        self.question(question)
        return end(mark)
    }

    /// Appends a DNS question and its answer.
    @discardableResult
    mutating func nameResponse(_ list: PeerLookupResult, to question: PeerLookupResult.Question) -> Bool {
        let mark = begin(.nameResponse)
        self.question(question)
        varint(list.age.wholeMilliseconds)
        addresses(of: list.addresses)
        varint(UInt64(list.services.count))
        for service in list.services {
            string(service.target)
            for number in [service.port, service.priority, service.weight] { varint(UInt64(number)) }
            addresses(of: service.addresses)
        }
        raw(list.text[...])
        return end(mark)
    }

    private mutating func question(_ question: PeerLookupResult.Question) {
        byte(question.kind.rawValue)
        string(question.name)
    }

    private mutating func addresses(of list: [[UInt8]]) {
        varint(UInt64(list.count))
        for address in list {
            byte(UInt8(address.count))
            raw(address[...])
        }
    }
}

extension PayloadReader {
    /// Reads a DNS lookup request.
    mutating func lookupQuestion() -> PeerLookupResult.Question? {
        guard let kind = byte().flatMap(PeerLookupResult.Question.Kind.init(rawValue:)), let name = string() else {
            return nil
        }
        return PeerLookupResult.Question(kind, of: name)
    }

    /// Reads the DNS answer that follows the question.
    mutating func lookupResult() -> PeerLookupResult? {
        guard let age = varint(max: PayloadFormat.maxMilliseconds), let addresses = addressList(),
            let count = count(ofAtLeast: 5)
        else { return nil }
        var list = PeerLookupResult(age: .milliseconds(Int64(age)), addresses: addresses)
        for _ in 0..<count {
            guard let target = string(), let port = varint16(), let priority = varint16(), let weight = varint16(),
                let addresses = addressList()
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
        list.text = raw(remaining).map(Array.init) ?? []
        return list
    }

    private mutating func varint16() -> UInt16? { varint(max: UInt64(UInt16.max)).map { UInt16($0) } }

    private mutating func addressList() -> [[UInt8]]? {
        guard let count = count(ofAtLeast: 5) else { return nil }
        var list: [[UInt8]] = []
        for _ in 0..<count {
            guard let size = byte(), size == 4 || size == 16, let bytes = raw(Int(size)) else { return nil }
            list.append(Array(bytes))
        }
        return list
    }
}
