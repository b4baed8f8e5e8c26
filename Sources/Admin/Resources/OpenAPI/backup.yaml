operations:
  POST /api/v1/backup/exports:
    operationId: openExport
    tags: [backup]
    summary: Open a point-in-time export of one range.
    description: 'The export has every write that the range acknowledged before this request. Begin a store without
      `start`, and continue with the `end` of each export until there is none. An export is closed after its last
      byte, or if it is not read for 60 s. Refused with 409 by a node with storage: memory (memoryStorage), and
      if no range begins at `start` (notBoundary).'
    responses:
      201: The export is open.
    errors: [409]

  GET /api/v1/backup/exports/{export}:
    operationId: readExport
    tags: [backup]
    summary: Read the next bytes of an export.
    description: Bytes can be read only once. After a failure, open a new export of the range.
    parameters:
      export:
        description: The `id` of the export.
      offset:
        description: The number of bytes of the export read so far. The default is 0.
        type: integer
        minimum: 0
    responses:
      200:
        description: One byte that is 1 in the last response, the CRC32C of the rest in four big-endian bytes, and
          the next bytes of the range's rows.
        contentType: application/octet-stream
    errors: [404, 409, 504]

  DELETE /api/v1/backup/exports/{export}:
    operationId: closeExport
    tags: [backup]
    summary: Close an export before its end.
    parameters:
      export:
        description: The `id` of the export.
    responses:
      204: The export is closed.
    errors: [404, 409, 504]

  POST /api/v1/export/records:
    operationId: exportRecords
    tags: [backup]
    summary: Export the stored records of all kinds and tenants.
    description: The items include password hashes and the digests of API keys. The request changes nothing, and
      is audited. The first page needs a quorum, and has all earlier changes.
    parameters:
      except:
        description: Kinds to leave out, separated by commas.
      constraints:
        description: Adds `constraints` to the last page.
        type: boolean
    responses:
      200: One page, which may be empty. The last page has no cursor.
    errors: [422, 504]

schemas:
  ExportRequest:
    properties:
      store:
        enum: [system, inbox, retain]
      start:
        pattern: ^([0-9a-fA-F]{2})*$
        description: The first key of the range, in hexadecimal.
  Export:
    properties:
      cluster:
        description: The ID of the cluster.
      clusterVersion:
        description: The cluster version whose formats the rows have.
      end:
        pattern: ^([0-9a-fA-F]{2})*$
        description: The first key of the next range. Absent for the last range.
      time:
        description: The range's time in milliseconds since 1970.
      wallTime:
        description: The node's system clock in milliseconds since 1970.
        required: false
      term:
        description: The Raft term of the last exported entry.
  RecordPage:
    additionalProperties: true
    properties:
      items:
        items:
          type: object
          required: [kind]
          description: The other members depend on the kind.
          properties:
            kind:
              type: string
              description: tenants, users, rules, bans, keys, sinks, sources, streams or groups. A later release
                may add kinds.
      constraints:
        type: object
        description: 'What else decides whether this node accepts a record: its limits, the tenants of its configuration
          file, the cluster''s version, and the definitions that are being deleted.'
