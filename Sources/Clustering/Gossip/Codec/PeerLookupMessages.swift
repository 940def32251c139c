extension PayloadWriter {
    /// Appends a DNS lookup request.
    @discardableResult
    mutating func writeServiceDiscoveryRequest(_ query: PeerServiceDiscoveryResult.Query) -> Bool {
        let mark = beginMessage(.nameRequest)
        self.writeServiceDiscoveryQuery(query)
        return endMessage(startingAt: mark)
    }

    /// Appends a DNS question and its answer.
    @discardableResult
    mutating func writeServiceDiscoveryResponse(
        _ result: PeerServiceDiscoveryResult,
        to query: PeerServiceDiscoveryResult.Query
    ) -> Bool {
        let mark = beginMessage(.nameResponse)
        self.writeServiceDiscoveryQuery(query)
        writeVarint(result.age.wholeMilliseconds)
        writeAddressList(result.addresses)
        writeVarint(UInt64(result.services.count))
        for service in result.services {
            writeString(service.target)
            for number in [service.port, service.priority, service.weight] { writeVarint(UInt64(number)) }
            writeAddressList(service.addresses)
        }
        writeBytes(result.backendListBody[...])
        return endMessage(startingAt: mark)
    }

    private mutating func writeServiceDiscoveryQuery(_ query: PeerServiceDiscoveryResult.Query) {
        writeByte(query.kind.rawValue)
        writeString(query.name)
    }

    private mutating func writeAddressList(_ addresses: [[UInt8]]) {
        writeVarint(UInt64(addresses.count))
        for address in addresses {
            writeByte(UInt8(address.count))
            writeBytes(address[...])
        }
    }
}

extension PayloadReader {
    /// Reads a DNS lookup request.
    mutating func readServiceDiscoveryQuery() -> PeerServiceDiscoveryResult.Query? {
        guard let kind = readByte().flatMap(PeerServiceDiscoveryResult.Query.Kind.init(rawValue:)),
            let name = readString()
        else {
            return nil
        }
        return PeerServiceDiscoveryResult.Query(kind, of: name)
    }

    /// Reads the DNS answer that follows the question.
    mutating func readServiceDiscoveryResult() -> PeerServiceDiscoveryResult? {
        guard let age = readVarint(max: GossipWireFormat.maxTimestampMilliseconds), let addresses = readAddressList(),
            let count = readEntryCount(minEntrySize: 5)
        else { return nil }
        var list = PeerServiceDiscoveryResult(age: .milliseconds(Int64(age)), addresses: addresses)
        for _ in 0..<count {
            guard let target = readString(), let port = readVarint16(), let priority = readVarint16(),
                let weight = readVarint16(),
                let addresses = readAddressList()
            else { return nil }
            list.services.append(
                PeerServiceDiscoveryResult.SRVEntry(
                    target: target,
                    port: port,
                    priority: priority,
                    weight: weight,
                    addresses: addresses
                )
            )
        }
        list.backendListBody = readBytes(remainingByteCount).map(Array.init) ?? []
        return list
    }

    private mutating func readVarint16() -> UInt16? { readVarint(max: UInt64(UInt16.max)).map { UInt16($0) } }

    private mutating func readAddressList() -> [[UInt8]]? {
        guard let count = readEntryCount(minEntrySize: 5) else { return nil }
        var list: [[UInt8]] = []
        for _ in 0..<count {
            guard let size = readByte(), size == 4 || size == 16, let bytes = readBytes(Int(size)) else { return nil }
            list.append(Array(bytes))
        }
        return list
    }
}
