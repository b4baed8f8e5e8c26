import APIModel
import Admin
import Backups
import Base
import KV
import NodeAPI
import NodeServices

/// Exports the rows of one range at a time, from whichever node leads it. `apus ctl backup create`
/// writes a backup from the exports of all ranges.
enum BackupEndpoint {
    static let routes = [
        Route("POST /api/v1/backup/exports", .admin, .cluster, open),
        Route("GET /api/v1/backup/exports/{export}?offset", .admin, .cluster, read),
        Route("DELETE /api/v1/backup/exports/{export}", .admin, .cluster, close),
    ]

    /// How long a request waits for a leader and its quorum, and for each of their responses.
    private static let openTime = Duration.seconds(7)
    private static let stepTime = Duration.seconds(3)
    private static let pollInterval = Duration.milliseconds(10)
    /// A response takes no more parts once it has this size, or after this time.
    private static let responseBytes = 2 << 20
    private static let responseTime = Duration.seconds(2)

    static func open(_ request: AdminRequest, _ input: Input<ExportRequestBody>)
        async throws(Problem) -> Output<ExportBody>
    {
        let body = try input.decode()
        guard let store = RangeNotation.store(named: body.store),
            BackupManifest.stores.contains(store)
        else { throw .member("store", "system, inbox or retain") }
        guard let start = RangeNotation.key(body.start ?? "") else {
            throw .member("start", "a key in hexadecimal")
        }
        request.audit.describe("backup of \(store)")
        let export = try await open(store, at: start, request.client)
        return .json(ExportBody(export, now: request.wallTime), status: .created)
    }

    private static func open(
        _ store: StoreKind, at start: [UInt8], _ client: AdminClient
    ) async throws(Problem) -> BackupResponse.Export {
        let end = client.limit(openTime)
        var (target, barrier) = (AdminGateway.Target.any(0), ReadBarrier?.none)
        var problem = "has no leader"
        repeat {
            let request = BackupRequest.open(store, start: start, barrier)
            let response = await client.ask(.backup(request), target, within: stepTime)
            (target, barrier) = (.any(0), nil)
            if response == .refused(.starting) { throw Problem(.starting) }
            switch try outcome(response) {
            case .opened(let export)?: return export
            case .notLeader(let leader?)?: target = .address(leader)
            case .waiting(let address, let next)?:
                (target, barrier) = (.address(address), next)
                problem = next.index == nil ? "has no quorum" : "waits for its disk"
            case .notLeader?, .part?, .closed?, .refused?, .failed?, nil: break
            }
            await client.pause(pollInterval)
        } while Instant.current < end
        throw Problem(
            .serviceUnavailable, "unavailable", "a range of \(store) \(problem); retry later"
        ).retryAfterOneSecond
    }

    /// The body is: is last u8 | CRC32C of the rest u32 | the next bytes of the export.
    static func read(_ request: AdminRequest) async throws(Problem) -> Output<[UInt8]> {
        guard let offset = Int64(request.query("offset") ?? "0"), offset >= 0 else {
            throw .badRequest("queryInvalid", "'offset' must be the number of bytes read so far")
        }
        let end = request.client.limit(responseTime)
        var (bytes, isLast) = ([UInt8](), false)
        repeat {
            let next = UInt64(offset) + UInt64(bytes.count)
            guard case .part(let part) = try await ask(request, { .read(export: $0, offset: next) })
            else { throw Problem(backup: .noExport) }
            bytes += part.bytes
            isLast = part.isLast
        } while !isLast && bytes.count < responseBytes && Instant.current < end
        let checksum = withUnsafeBytes(of: Checksum.crc32c(bytes).bigEndian) { [UInt8]($0) }
        bytes.insert(contentsOf: [isLast ? 1 : 0] + checksum, at: 0)
        return .bytes(bytes, contentType: "application/octet-stream")
    }

    static func close(_ request: AdminRequest) async throws(Problem) -> Output<Never> {
        _ = try await ask(request) { .close(export: $0) }
        return .nothing
    }

    /// Sends a request to the node of the export that the path names.
    private static func ask(
        _ request: AdminRequest, _ make: (_ export: UInt64) -> BackupRequest
    ) async throws(Problem) -> BackupResponse {
        let parts = (request.parameters.first ?? "").split(separator: "-")
        guard parts.count == 2, let node = UInt64(parts[0]), let number = UInt64(parts[1]) else {
            throw Problem(backup: .noExport)
        }
        let address = WorkerAddress(node: NodeID(node), worker: WorkerIndex(0))
        let response = await request.client.ask(.backup(make(number)), .address(address))
        if case .refused(let failure) = response, failure != .moved { throw Problem(failure) }
        guard let outcome = try outcome(response) else { throw Problem(backup: .noExport) }
        return outcome
    }

    /// Returns nil if the worker was not reached.
    private static func outcome(_ response: AdminResponse) throws(Problem) -> BackupResponse? {
        guard case .backup(let outcome) = response else { return nil }
        if case .refused(let refusal) = outcome { throw Problem(backup: refusal) }
        if case .failed(let problem) = outcome {
            throw Problem(.serviceUnavailable, "storeUnreadable", problem)
        }
        return outcome
    }
}

extension Problem {
    fileprivate init(backup refusal: BackupResponse.Refusal) {
        switch refusal {
        case .noStore:
            self.init(.conflict, "memoryStorage", "a node with storage: memory cannot be backed up")
        case .notBoundary:
            self.init(
                .conflict, "notBoundary",
                "no range begins at 'start'; use the 'end' of the previous export")
        case .noExport:
            self.init(
                .notFound, "notFound",
                "the export is not open or not at this offset; open a new one")
        case .busy:
            self =
                Problem(.serviceUnavailable, "busy", "too many backups are running; retry later")
                .retryAfterOneSecond
        }
    }
}
