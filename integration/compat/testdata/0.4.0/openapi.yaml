# Written by make record RELEASE=0.4.0.
# This file has only what differs from 0.3.0.
components:
  schemas:
    Account: {properties: {label: {type: [string]}}}
    BackupList:
      properties:
        backup: {$ref: '#/components/schemas/Backup'}
        damageFiles: {items: {type: [string]}, type: [array]}
        repositories: {items: {$ref: '#/components/schemas/Repository'}, type: [array]}
      required: [backup, repositories, damageFiles]
      type: [object]
    Cluster: {properties: {repairs: {$ref: '#/components/schemas/Repairs'}}}
    ListedPolicy:
      properties:
        account: {type: [string]}
        kind: {enum: [bucket, user, key, group, role, trust, managed], type: [string]}
        minio: {type: [boolean]}
        name: {type: [string]}
        policy: {}
        warnings: {items: {type: [string]}, type: [array]}
      required: [kind, name, policy]
      type: [object]
    PolicyPage:
      properties:
        next: {type: [string]}
        policies: {items: {$ref: '#/components/schemas/ListedPolicy'}, type: [array]}
      required: [policies]
      type: [object]
    RepairedFile:
      properties:
        file: {type: [string]}
        hostName: {type: [string]}
        last: {type: [string]}
        objects: {format: int64, type: [integer]}
        time: {format: date-time, type: [string]}
      required: [file, hostName, time, objects]
      type: [object]
    Repairs:
      properties:
        files: {items: {$ref: '#/components/schemas/RepairedFile'}, type: [array]}
        repaired: {format: int64, type: [integer]}
        unrepairable: {items: {$ref: '#/components/schemas/UnrepairableObject'}, type: [array]}
      required: [repaired, files, unrepairable]
      type: [object]
    Repository:
      properties:
        count: {format: int64, type: [integer]}
        damaged: {type: [boolean]}
        hostName: {type: [string]}
        id: {type: [string]}
        location: {type: [string]}
        oldest: {format: date-time, type: [string]}
        snapshots: {items: {$ref: '#/components/schemas/Snapshot'}, type: [array]}
        time: {format: date-time, type: [string]}
      required: [id, location, time, damaged, count, oldest, snapshots]
      type: [object]
    Snapshot:
      properties:
        bytes: {format: int64, type: [integer]}
        lost: {format: int64, type: [integer]}
        time: {format: date-time, type: [string]}
        writtenBytes: {format: int64, type: [integer]}
      required: [time, bytes, writtenBytes, lost]
      type: [object]
    UnrepairableObject:
      properties:
        file: {type: [string]}
        hostName: {type: [string]}
        name: {type: [string]}
        reason: {type: [string]}
        time: {format: date-time, type: [string]}
      required: [file, hostName, time, name, reason]
      type: [object]
paths:
  /accounts:
    get:
      operationId: list-accounts
      parameters:
        - {in: query, name: find, schema: {maxLength: 254, type: [string]}}
        - {in: query, name: users, schema: {type: [boolean]}}
        - {in: query, name: after, schema: {maxLength: 762, type: [string]}}
        - in: query
          name: limit
          schema: {default: 100, format: int64, maximum: 1000, minimum: 1, type: [integer]}
      responses:
        "200": {content: {application/json: {schema: {$ref: '#/components/schemas/UserPage'}}}}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "422": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
  /backups:
    get:
      operationId: list-backups
      responses:
        "200": {content: {application/json: {schema: {$ref: '#/components/schemas/BackupList'}}}}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
  /policies:
    get:
      operationId: list-policies
      parameters:
        - {in: query, name: after, schema: {type: [string]}}
        - in: query
          name: limit
          schema: {default: 100, format: int64, maximum: 1000, minimum: 1, type: [integer]}
      responses:
        "200": {content: {application/json: {schema: {$ref: '#/components/schemas/PolicyPage'}}}}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "422": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
