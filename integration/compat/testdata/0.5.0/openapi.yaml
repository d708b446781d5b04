# Written by make record RELEASE=0.5.0.
# This file has only what differs from 0.4.0.
components:
  schemas:
    Backup:
      properties: {failing: {type: [boolean]}, verified: {format: date-time, type: [string]}}
    BackupList: {properties: {problems: {items: {$ref: '#/components/schemas/Problem'}, type: [array]}}}
    Cluster: {properties: {space: {$ref: '#/components/schemas/Space'}}}
    Consumer:
      properties:
        bucket: {type: [string]}
        buckets: {format: int64, type: [integer]}
        bytes: {format: int64, type: [integer]}
        deleteMarkers: {format: int64, type: [integer]}
        objects: {format: int64, type: [integer]}
        oldBytes: {format: int64, type: [integer]}
        oldVersions: {format: int64, type: [integer]}
        owner: {type: [string]}
        totalBytes: {format: int64, type: [integer]}
        uploadBytes: {format: int64, type: [integer]}
        uploads: {format: int64, type: [integer]}
      required:
        - buckets
        - totalBytes
        - objects
        - bytes
        - oldVersions
        - oldBytes
        - deleteMarkers
        - uploads
        - uploadBytes
      type: [object]
    DeclaredRequest: {properties: {onlyNew: {type: [boolean]}}}
    Space:
      properties:
        currentBytes: {format: int64, type: [integer]}
        holeBytes: {format: int64, type: [integer]}
        moreWaiting: {type: [boolean]}
        notes: {items: {type: [string]}, type: [array]}
        oldVersionBytes: {format: int64, type: [integer]}
        overheadBytes: {format: int64, type: [integer]}
        sharedBytes: {format: int64, type: [integer]}
        totalBytes: {format: int64, type: [integer]}
        trashBytes: {format: int64, type: [integer]}
        uploadBytes: {format: int64, type: [integer]}
        waitingBytes: {format: int64, type: [integer]}
      type: [object]
    TraceAnswer:
      properties:
        gateways: {items: {$ref: '#/components/schemas/TraceGateway'}, type: [array]}
        load: {$ref: '#/components/schemas/TraceLoad'}
        omitted: {format: int64, type: [integer]}
        operator: {type: [boolean]}
        requests: {items: {$ref: '#/components/schemas/TraceRequest'}, type: [array]}
        silent: {items: {type: [string]}, type: [array]}
      required: [requests, gateways]
      type: [object]
    TraceGateway:
      properties: {name: {type: [string]}, since: {format: date-time, type: [string]}}
      required: [name, since]
      type: [object]
    TraceLoad:
      properties:
        durations: {additionalProperties: {format: int64, type: [integer]}, type: [object]}
        failed: {format: double, type: [number]}
        median: {format: int64, type: [integer]}
        p95: {format: int64, type: [integer]}
        received: {format: double, type: [number]}
        requests: {format: double, type: [number]}
        senders: {additionalProperties: {format: double, type: [number]}, type: [object]}
        sent: {format: double, type: [number]}
      required: [requests, failed, received, sent, median, p95]
      type: [object]
    TraceQuery:
      additionalProperties: {type: [nothing]}
      properties:
        atLeast: {format: int64, minimum: 0, type: [integer]}
        bucket: {maxLength: 255, type: [string]}
        failed: {type: [boolean]}
        id: {maxLength: 64, type: [string]}
        keep: {type: [boolean]}
        limit: {format: int64, maximum: 10000, minimum: 0, type: [integer]}
        operation: {maxLength: 64, type: [string]}
        prefix: {maxLength: 1024, type: [string]}
        since: {format: date-time, type: [string]}
        statuses: {items: {type: [string]}, maxItems: 16, type: [array]}
        user: {maxLength: 512, type: [string]}
        watch: {maxLength: 64, type: [string]}
      type: [object]
    TraceRequest:
      properties:
        accessKey: {type: [string]}
        account: {type: [string]}
        accountId: {type: [string]}
        agent: {type: [string]}
        bucket: {type: [string]}
        client: {type: [string]}
        code: {type: [string]}
        duration: {format: int64, type: [integer]}
        firstByte: {format: int64, type: [integer]}
        host: {type: [string]}
        id: {type: [string]}
        key: {type: [string]}
        message: {type: [string]}
        method: {type: [string]}
        operation: {type: [string]}
        received: {format: int64, type: [integer]}
        sent: {format: int64, type: [integer]}
        spent: {$ref: '#/components/schemas/TraceSpent'}
        status: {format: int64, type: [integer]}
        time: {format: date-time, type: [string]}
        user: {type: [string]}
        userId: {type: [string]}
        why: {$ref: '#/components/schemas/Why'}
      required: [id, time, duration, firstByte, method, operation, received, sent, status, spent]
      type: [object]
    TraceSpent:
      properties:
        client: {format: int64, type: [integer]}
        held: {format: int64, type: [integer]}
        heldFor: {type: [string]}
        kms: {format: int64, type: [integer]}
        limit: {format: int64, type: [integer]}
        limitOf: {type: [string]}
        queue: {format: int64, type: [integer]}
        storage: {format: int64, type: [integer]}
      type: [object]
    UsageSummary:
      properties:
        accounts: {items: {$ref: '#/components/schemas/Consumer'}, type: [array]}
        buckets: {items: {$ref: '#/components/schemas/Consumer'}, type: [array]}
        counted: {format: date-time, type: [string]}
        incomplete: {type: [boolean]}
        recorded: {type: [boolean]}
        total: {$ref: '#/components/schemas/Consumer'}
      required: [counted, recorded, incomplete, total, accounts, buckets]
      type: [object]
    Who:
      properties:
        account: {type: [string]}
        accountId: {type: [string]}
        id: {type: [string]}
        role: {type: [boolean]}
        user: {type: [string]}
      required: [id, accountId, account]
      type: [object]
    WhoList:
      properties: {names: {items: {$ref: '#/components/schemas/Who'}, type: [array]}}
      required: [names]
      type: [object]
    Why:
      properties: {action: {type: [string]}, reason: {type: [string]}, resource: {type: [string]}}
      type: [object]
paths:
  /buckets:
    get:
      parameters:
        - {in: query, name: owner, schema: {type: [string]}}
        - {in: query, name: prefix, schema: {type: [string]}}
        - {in: query, name: after, schema: {type: [string]}}
        - in: query
          name: limit
          schema: {default: 100, format: int64, maximum: 1000, minimum: 1, type: [integer]}
        - {in: query, name: total, schema: {type: [boolean]}}
        - {in: query, name: find, schema: {type: [string]}}
  /buckets/{bucket}:
    delete:
      parameters:
        - {in: path, name: bucket, required: true, schema: {type: [string]}}
        - {in: header, name: If-Match, schema: {type: [string]}}
        - {in: query, name: locked, schema: {type: [boolean]}}
        - {in: query, name: empty, schema: {type: [boolean]}}
  /explain:
    get:
      parameters:
        - {in: query, name: user, required: true, schema: {type: [string]}}
        - {in: query, name: action, required: true, schema: {type: [string]}}
        - {in: query, name: resource, schema: {type: [string]}}
        - {in: query, name: key, schema: {type: [string]}}
        - explode: true
          in: query
          name: condition
          schema: {items: {type: [string]}, type: [array, "null"]}
  /names:
    get:
      operationId: list-names
      parameters:
        - in: query
          name: ids
          required: true
          schema: {items: {type: [string]}, maxItems: 100, type: [array, "null"]}
      responses:
        "200": {content: {application/json: {schema: {$ref: '#/components/schemas/WhoList'}}}}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "422": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
  /requests:
    post:
      operationId: trace-requests
      requestBody:
        content: {application/json: {schema: {$ref: '#/components/schemas/TraceQuery'}}}
        required: true
      responses:
        "200": {content: {application/json: {schema: {$ref: '#/components/schemas/TraceAnswer'}}}}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "422": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
  /usage-summary:
    get:
      operationId: get-usage-summary
      parameters:
        - {in: query, name: fresh, schema: {type: [boolean]}}
        - {in: query, name: all, schema: {type: [boolean]}}
      responses:
        "200": {content: {application/json: {schema: {$ref: '#/components/schemas/UsageSummary'}}}}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "422": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
  /who:
    get:
      operationId: find-user
      parameters: [{in: query, name: is, required: true, schema: {maxLength: 512, type: [string]}}]
      responses:
        "200": {content: {application/json: {schema: {$ref: '#/components/schemas/Who'}}}}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "422": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
