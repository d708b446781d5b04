# Written by make record RELEASE=0.3.0.
# This file has only what differs from 0.2.0.
components:
  schemas:
    Backup:
      properties:
        damaged: {type: [boolean]}
        overdue: {type: [boolean]}
        time: {format: date-time, type: [string]}
      required: [overdue, damaged]
      type: [object]
    Cluster: {properties: {backup: {$ref: '#/components/schemas/Backup'}, version: {type: [string]}}}
    DeclaredAccount:
      additionalProperties: {type: [nothing]}
      properties:
        buckets: {items: {$ref: '#/components/schemas/DeclaredBucket'}, type: [array]}
        email: {type: [string]}
        groups: {items: {$ref: '#/components/schemas/DeclaredGroup'}, type: [array]}
        line: {format: int64, type: [integer]}
        ownerKeys: {items: {$ref: '#/components/schemas/DeclaredKey'}, type: [array]}
        policies: {items: {$ref: '#/components/schemas/DeclaredPolicy'}, type: [array]}
        quota: {format: int64, type: [integer]}
        users: {items: {$ref: '#/components/schemas/DeclaredUser'}, type: [array]}
      type: [object]
    DeclaredBucket:
      additionalProperties: {type: [nothing]}
      properties:
        line: {format: int64, type: [integer]}
        name: {type: [string]}
        quota: {format: int64, type: [integer]}
        versioning: {type: [boolean]}
      required: [name]
      type: [object]
    DeclaredChange:
      properties:
        account: {type: [string]}
        action: {enum: [create, update, delete], type: [string]}
        fields: {items: {$ref: '#/components/schemas/DeclaredField'}, type: [array]}
        kind: {type: [string]}
        name: {type: [string]}
        of: {type: [string]}
      required: [action, account, kind, name]
      type: [object]
    DeclaredField:
      properties: {from: {type: [string]}, name: {type: [string]}, to: {type: [string]}}
      required: [name]
      type: [object]
    DeclaredGroup:
      additionalProperties: {type: [nothing]}
      properties:
        adopt: {type: [boolean]}
        delete: {type: [boolean]}
        line: {format: int64, type: [integer]}
        name: {type: [string]}
        policies: {items: {type: [string]}, type: [array]}
        policy: {}
        read: {items: {type: [string]}, type: [array]}
        readWrite: {items: {type: [string]}, type: [array]}
      required: [name]
      type: [object]
    DeclaredItem:
      properties:
        account: {type: [string]}
        kind: {type: [string]}
        name: {type: [string]}
        of: {type: [string]}
      required: [account, kind, name]
      type: [object]
    DeclaredKey:
      additionalProperties: {type: [nothing]}
      properties:
        adopt: {type: [boolean]}
        delete: {type: [boolean]}
        disabled: {type: [boolean]}
        expires: {format: date-time, type: [string]}
        iam: {type: [boolean]}
        line: {format: int64, type: [integer]}
        name: {type: [string]}
        secretKey: {type: [string]}
      required: [name]
      type: [object]
    DeclaredPolicy:
      additionalProperties: {type: [nothing]}
      properties:
        adopt: {type: [boolean]}
        delete: {type: [boolean]}
        line: {format: int64, type: [integer]}
        name: {type: [string]}
        policy: {}
      required: [name]
      type: [object]
    DeclaredReport:
      properties:
        changes: {items: {$ref: '#/components/schemas/DeclaredChange'}, type: [array]}
        kept: {items: {$ref: '#/components/schemas/DeclaredItem'}, type: [array]}
        more: {type: [boolean]}
      required: [changes, kept]
      type: [object]
    DeclaredRequest:
      additionalProperties: {type: [nothing]}
      properties:
        account: {$ref: '#/components/schemas/DeclaredAccount'}
        createFirstUser: {type: [boolean]}
        dryRun: {type: [boolean]}
      required: [account]
      type: [object]
    DeclaredUser:
      additionalProperties: {type: [nothing]}
      properties:
        adopt: {type: [boolean]}
        delete: {type: [boolean]}
        disabled: {type: [boolean]}
        groups: {items: {type: [string]}, type: [array]}
        keys: {items: {$ref: '#/components/schemas/DeclaredKey'}, type: [array]}
        line: {format: int64, type: [integer]}
        name: {type: [string]}
        policies: {items: {type: [string]}, type: [array]}
        policy: {}
        read: {items: {type: [string]}, type: [array]}
        readWrite: {items: {type: [string]}, type: [array]}
      required: [name]
      type: [object]
    FailedCopy:
      properties:
        current: {type: [boolean]}
        key: {type: [string]}
        lacking: {items: {type: [string]}, type: [array]}
        modified: {format: date-time, type: [string]}
        size: {format: int64, type: [integer]}
        status: {enum: [FAILED, PENDING], type: [string]}
        versionId: {type: [string]}
      required: [key, versionId, status, size, modified, current]
      type: [object]
    FailedCopyPage:
      properties:
        copies: {items: {$ref: '#/components/schemas/FailedCopy'}, type: [array]}
        next: {type: [string]}
        searched: {format: int64, type: [integer]}
      required: [copies, searched]
      type: [object]
    Job:
      properties:
        done: {format: int64, type: [integer]}
        failures: {format: int64, type: [integer]}
        host: {type: [string]}
        hostName: {type: [string]}
        lastError: {type: [string]}
        lastErrorAt: {format: date-time, type: [string]}
        lastSuccess: {format: date-time, type: [string]}
        name: {type: [string]}
        next: {format: date-time, type: [string]}
        rounds: {format: int64, type: [integer]}
        service: {type: [string]}
        serviceType: {enum: [name-server, object-server, gateway], type: [string]}
        state: {enum: [idle, waiting, running, failing, stopped], type: [string]}
        total: {format: int64, type: [integer]}
        unit: {type: [string]}
      required: [name, state, host, done, rounds, failures]
      type: [object]
    JobList:
      properties:
        jobs: {items: {$ref: '#/components/schemas/Job'}, type: [array]}
        silent: {items: {type: [string]}, type: [array]}
      required: [jobs, silent]
      type: [object]
    Key: {properties: {inactive: {type: [boolean]}}}
    RetryPage:
      properties:
        next: {type: [string]}
        noRule: {format: int64, type: [integer]}
        retried: {format: int64, type: [integer]}
        searched: {format: int64, type: [integer]}
      required: [searched, retried, noRule]
      type: [object]
paths:
  /apply:
    post:
      operationId: apply
      requestBody:
        content: {application/json: {schema: {$ref: '#/components/schemas/DeclaredRequest'}}}
        required: true
      responses:
        "200": {content: {application/json: {schema: {$ref: '#/components/schemas/DeclaredReport'}}}}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "422": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
  /buckets/{bucket}/failed-copies:
    get:
      operationId: list-failed-copies
      parameters:
        - {in: path, name: bucket, required: true, schema: {type: [string]}}
        - {in: query, name: prefix, schema: {type: [string]}}
        - {in: query, name: pending, schema: {type: [boolean]}}
        - {in: query, name: after, schema: {type: [string]}}
      responses:
        "200": {content: {application/json: {schema: {$ref: '#/components/schemas/FailedCopyPage'}}}}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "422": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
  /buckets/{bucket}/failed-copies/retry:
    post:
      operationId: retry-failed-copies
      parameters:
        - {in: path, name: bucket, required: true, schema: {type: [string]}}
        - {in: query, name: prefix, schema: {type: [string]}}
        - {in: query, name: pending, schema: {type: [boolean]}}
        - {in: query, name: after, schema: {type: [string]}}
      responses:
        "200": {content: {application/json: {schema: {$ref: '#/components/schemas/RetryPage'}}}}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "422": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
  /jobs:
    get:
      operationId: list-jobs
      responses:
        "200": {content: {application/json: {schema: {$ref: '#/components/schemas/JobList'}}}}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
