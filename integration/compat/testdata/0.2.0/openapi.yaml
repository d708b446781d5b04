# Written by make record RELEASE=0.2.0.
components:
  schemas:
    Account:
      properties:
        disabled: {type: [boolean]}
        keys: {items: {$ref: '#/components/schemas/Key'}, type: [array]}
        name: {type: [string]}
        policy: {}
      required: [name, keys]
      type: [object]
    AccountChange:
      additionalProperties: {type: [nothing]}
      properties: {disabled: {type: [boolean]}, policy: {}}
      type: [object]
    AuditEntry:
      properties:
        action: {type: [string]}
        address: {type: [string]}
        after: {}
        before: {}
        error: {type: [string]}
        host: {type: [string]}
        id: {type: [string]}
        skipped: {format: int64, type: [integer]}
        state: {enum: [begun, done, failed, refused], type: [string]}
        subject: {type: [string]}
        time: {format: date-time, type: [string]}
        user: {type: [string]}
        via: {type: [string]}
      required: [time, id, state, host, via, action]
      type: [object]
    AuditPage:
      properties:
        entries: {items: {$ref: '#/components/schemas/AuditEntry'}, type: [array]}
        next: {type: [string]}
      required: [entries]
      type: [object]
    Bucket:
      properties:
        acl: {items: {$ref: '#/components/schemas/Grant'}, type: [array]}
        created: {format: date-time, type: [string]}
        id: {type: [string]}
        limits: {$ref: '#/components/schemas/Limits'}
        name: {type: [string]}
        objectLock: {type: [boolean]}
        owner: {type: [string]}
        usage: {$ref: '#/components/schemas/Usage'}
        versioning: {enum: [none, enabled, suspended], type: [string]}
      required: [name, id, owner, created, versioning, objectLock, limits]
      type: [object]
    BucketChange:
      additionalProperties: {type: [nothing]}
      properties:
        limits: {additionalProperties: {format: double, type: [number, "null"]}, type: [object]}
        owner: {type: [string]}
      type: [object]
    BucketPage:
      properties:
        buckets: {items: {$ref: '#/components/schemas/Bucket'}, type: [array]}
        next: {type: [string]}
        total: {format: int64, type: [integer]}
      required: [buckets]
      type: [object]
    Capacity:
      properties:
        freeBytes: {format: int64, type: [integer]}
        fullAt: {format: date-time, type: [string]}
        growthPerDay: {format: int64, type: [integer]}
        totalBytes: {format: int64, type: [integer]}
        usedBytes: {format: int64, type: [integer]}
      required: [totalBytes, usedBytes, freeBytes]
      type: [object]
    ClassUsage:
      properties:
        bytes: {format: int64, type: [integer]}
        deleteMarkers: {format: int64, type: [integer]}
        objects: {format: int64, type: [integer]}
        oldBytes: {format: int64, type: [integer]}
        oldVersions: {format: int64, type: [integer]}
        uploadBytes: {format: int64, type: [integer]}
        uploads: {format: int64, type: [integer]}
      required: [objects, bytes, oldVersions, oldBytes, deleteMarkers, uploads, uploadBytes]
      type: [object]
    Cluster:
      properties:
        capacity: {$ref: '#/components/schemas/Capacity'}
        hosts: {items: {$ref: '#/components/schemas/Host'}, type: [array]}
        problems: {items: {$ref: '#/components/schemas/Problem'}, type: [array]}
        services: {items: {$ref: '#/components/schemas/Service'}, type: [array]}
        state: {enum: [well, degraded, down, unknown], type: [string]}
        time: {format: date-time, type: [string]}
        work: {$ref: '#/components/schemas/Work'}
      required: [time, state, problems, hosts, services, work]
      type: [object]
    Defaults:
      properties: {bucket: {$ref: '#/components/schemas/Limits'}, user: {$ref: '#/components/schemas/Limits'}}
      required: [user, bucket]
      type: [object]
    DefaultsChange:
      additionalProperties: {type: [nothing]}
      properties:
        bucket: {additionalProperties: {format: double, type: [number, "null"]}, type: [object]}
        user: {additionalProperties: {format: double, type: [number, "null"]}, type: [object]}
      type: [object]
    ErrorDetail:
      properties: {location: {type: [string]}, message: {type: [string]}, value: {}}
      type: [object]
    ErrorModel:
      properties:
        detail: {type: [string]}
        errors: {items: {$ref: '#/components/schemas/ErrorDetail'}, type: [array]}
        instance: {format: uri, type: [string]}
        status: {format: int64, type: [integer]}
        title: {type: [string]}
        type: {default: 'about:blank', format: uri, type: [string]}
      type: [object]
    Explanation:
      properties: {allowed: {type: [boolean]}, reason: {type: [string]}, rule: {type: [string]}}
      required: [allowed, rule, reason]
      type: [object]
    Grant:
      properties:
        grantee: {type: [string]}
        permission: {enum: [READ, WRITE, READ_ACP, WRITE_ACP, FULL_CONTROL], type: [string]}
      required: [grantee, permission]
      type: [object]
    Group:
      properties: {name: {type: [string]}, policy: {}}
      required: [name, policy]
      type: [object]
    GroupPage:
      properties:
        groups: {items: {$ref: '#/components/schemas/Group'}, type: [array]}
        next: {type: [string]}
      required: [groups]
      type: [object]
    Host:
      properties:
        addresses: {items: {type: [string]}, type: [array]}
        drained: {type: [boolean]}
        heartbeat: {format: date-time, type: [string]}
        id: {type: [string]}
        name: {type: [string]}
        state: {enum: [active, silent, failed, stopped, manual], type: [string]}
        trouble: {type: [string]}
      required: [id, state, drained, addresses]
      type: [object]
    HourUsage:
      properties:
        averageBytes: {format: int64, type: [integer]}
        begin: {format: date-time, type: [string]}
        peakBytes: {format: int64, type: [integer]}
      required: [averageBytes, peakBytes]
      type: [object]
    Info: {properties: {volume: {type: [string]}}, required: [volume], type: [object]}
    Key:
      properties:
        accessKey: {type: [string]}
        created: {format: date-time, type: [string]}
        expires: {format: date-time, type: [string]}
        lastUsed: {format: date-time, type: [string]}
        secretKey: {type: [string]}
      required: [accessKey, created]
      type: [object]
    KeyChange:
      additionalProperties: {type: [nothing]}
      properties: {expires: {format: date-time, type: [string]}, secretKey: {type: [string]}}
      required: [secretKey]
      type: [object]
    Limits:
      properties:
        bytesIn: {format: int64, type: [integer]}
        bytesOut: {format: int64, type: [integer]}
        delete: {format: double, type: [number]}
        get: {format: double, type: [number]}
        list: {format: double, type: [number]}
        put: {format: double, type: [number]}
        quotaBytes: {format: int64, type: [integer]}
        quotaObjects: {format: int64, type: [integer]}
        requests: {format: double, type: [number]}
      type: [object]
    NewAccount:
      additionalProperties: {type: [nothing]}
      properties:
        disabled: {type: [boolean]}
        keys: {items: {$ref: '#/components/schemas/NewKey'}, type: [array]}
        name: {maxLength: 128, minLength: 1, type: [string]}
        policy: {}
      required: [name]
      type: [object]
    NewKey:
      additionalProperties: {type: [nothing]}
      properties:
        accessKey: {type: [string]}
        account: {type: [string]}
        expires: {format: date-time, type: [string]}
        secretKey: {type: [string]}
      type: [object]
    NewTarget:
      additionalProperties: {type: [nothing]}
      properties:
        secret: {type: [string]}
        url: {type: [string]}
        users: {items: {type: [string]}, type: [array]}
      required: [url]
      type: [object]
    NewUser:
      additionalProperties: {type: [nothing]}
      properties:
        disabled: {type: [boolean]}
        email: {maxLength: 254, minLength: 1, type: [string]}
        groups: {items: {type: [string]}, type: [array]}
        keys: {items: {$ref: '#/components/schemas/NewKey'}, type: [array]}
        owner: {type: [string]}
        policy: {}
        system: {type: [boolean]}
      required: [email]
      type: [object]
    Period:
      properties:
        gateway: {type: [string]}
        name: {type: [string]}
        over: {type: [boolean]}
        seconds: {format: int64, type: [integer]}
        start: {format: date-time, type: [string]}
      required: [name, gateway, start, seconds, over]
      type: [object]
    PeriodPage:
      properties:
        next: {type: [string]}
        periods: {items: {$ref: '#/components/schemas/Period'}, type: [array]}
      required: [periods]
      type: [object]
    PeriodTraffic:
      properties:
        gateway: {type: [string]}
        items: {items: {$ref: '#/components/schemas/Traffic'}, type: [array]}
        name: {type: [string]}
        over: {type: [boolean]}
        seconds: {format: int64, type: [integer]}
        start: {format: date-time, type: [string]}
      required: [items, name, gateway, start, seconds, over]
      type: [object]
    Problem:
      properties: {advice: {type: [string]}, down: {type: [boolean]}, what: {type: [string]}}
      required: [what, advice, down]
      type: [object]
    Put-groupRequest:
      additionalProperties: {type: [nothing]}
      properties: {policy: {}}
      required: [policy]
      type: [object]
    ReplicationPage:
      properties:
        copied: {format: int64, type: [integer]}
        next: {type: [string]}
        objects: {format: int64, type: [integer]}
      required: [objects, copied]
      type: [object]
    ReplicationTarget:
      additionalProperties: {type: [nothing]}
      properties:
        accessKey: {type: [string]}
        bucket: {type: [string]}
        endpoint: {type: [string]}
        secretKey: {type: [string]}
      required: [bucket, endpoint, accessKey, secretKey]
      type: [object]
    Service:
      properties:
        address: {type: [string]}
        host: {type: [string]}
        hostName: {type: [string]}
        id: {type: [string]}
        leaving: {type: [boolean]}
        names: {format: int64, type: [integer]}
        restarts: {format: int64, minimum: 0, type: [integer]}
        state: {enum: [active, starting, failed, silent, moving, manual, stopped], type: [string]}
        type: {enum: [name-server, object-server, gateway], type: [string]}
        uptime: {format: int64, type: [integer]}
        usedBytes: {format: int64, type: [integer]}
      required: [id, type, state]
      type: [object]
    Setting:
      properties:
        maximum: {format: int64, type: [integer]}
        meaning: {type: [string]}
        minimum: {format: int64, type: [integer]}
        name: {type: [string]}
        value: {format: int64, type: [integer]}
      required: [name, value, minimum, maximum, meaning]
      type: [object]
    SettingList:
      properties: {settings: {items: {$ref: '#/components/schemas/Setting'}, type: [array]}}
      required: [settings]
      type: [object]
    SlotMove:
      properties:
        error: {type: [string]}
        from: {type: [string]}
        sent: {format: int64, type: [integer]}
        slots: {format: int64, type: [integer]}
        to: {type: [string]}
      required: [from, to, slots, sent]
      type: [object]
    Target:
      properties:
        arn: {type: [string]}
        hasSecret: {type: [boolean]}
        name: {type: [string]}
        url: {type: [string]}
        users: {items: {type: [string]}, type: [array]}
      required: [name, arn, url, hasSecret]
      type: [object]
    TargetList:
      properties: {targets: {items: {$ref: '#/components/schemas/Target'}, type: [array]}}
      required: [targets]
      type: [object]
    Traffic:
      properties:
        bucket: {type: [string]}
        bucketCreated: {format: date-time, type: [string]}
        bytesIn: {format: int64, type: [integer]}
        bytesOut: {format: int64, type: [integer]}
        delete: {format: int64, type: [integer]}
        get: {format: int64, type: [integer]}
        list: {format: int64, type: [integer]}
        other: {format: int64, type: [integer]}
        put: {format: int64, type: [integer]}
        user: {type: [string]}
      required: [get, put, list, delete, other, bytesIn, bytesOut]
      type: [object]
    Trust:
      additionalProperties: {type: [nothing]}
      properties:
        audience: {type: [string]}
        claims: {additionalProperties: {type: [string]}, type: [object]}
        issuer: {type: [string]}
        user: {type: [string]}
      type: [object]
    Usage:
      properties:
        bytes: {format: int64, type: [integer]}
        classes: {additionalProperties: {$ref: '#/components/schemas/ClassUsage'}, type: [object]}
        deleteMarkers: {format: int64, type: [integer]}
        lastHour: {$ref: '#/components/schemas/HourUsage'}
        objects: {format: int64, type: [integer]}
        oldBytes: {format: int64, type: [integer]}
        oldVersions: {format: int64, type: [integer]}
        totalBytes: {format: int64, type: [integer]}
        uploadBytes: {format: int64, type: [integer]}
        uploads: {format: int64, type: [integer]}
      required:
        - totalBytes
        - classes
        - lastHour
        - objects
        - bytes
        - oldVersions
        - oldBytes
        - deleteMarkers
        - uploads
        - uploadBytes
      type: [object]
    UsageHistory:
      properties:
        points: {items: {$ref: '#/components/schemas/UsagePoint'}, type: [array]}
        step: {enum: [hour, day], type: [string]}
        until: {format: date-time, type: [string]}
      required: [step, points]
      type: [object]
    UsagePoint:
      properties:
        bytes: {format: int64, type: [integer]}
        bytesIn: {format: int64, type: [integer]}
        bytesOut: {format: int64, type: [integer]}
        objects: {format: int64, type: [integer]}
        requests: {format: int64, type: [integer]}
        storageTotalBytes: {format: int64, type: [integer]}
        storageUsedBytes: {format: int64, type: [integer]}
        time: {format: date-time, type: [string]}
      required: [time, bytes, objects, requests, bytesIn, bytesOut]
      type: [object]
    User:
      properties:
        accounts: {items: {$ref: '#/components/schemas/Account'}, type: [array]}
        created: {format: date-time, type: [string]}
        disabled: {type: [boolean]}
        email: {type: [string]}
        groups: {items: {type: [string]}, type: [array]}
        id: {type: [string]}
        keys: {items: {$ref: '#/components/schemas/Key'}, type: [array]}
        limits: {$ref: '#/components/schemas/Limits'}
        owner: {type: [string]}
        policy: {}
        system: {type: [boolean]}
        trusts: {items: {$ref: '#/components/schemas/Trust'}, type: [array]}
      required: [id, email, disabled, system, created, keys, accounts, limits, groups, trusts]
      type: [object]
    UserChange:
      additionalProperties: {type: [nothing]}
      properties:
        disabled: {type: [boolean]}
        groups: {items: {type: [string]}, type: [array]}
        limits: {additionalProperties: {format: double, type: [number, "null"]}, type: [object]}
        policy: {}
        trusts: {items: {$ref: '#/components/schemas/Trust'}, type: [array]}
      type: [object]
    UserPage:
      properties:
        next: {type: [string]}
        users: {items: {$ref: '#/components/schemas/User'}, type: [array]}
      required: [users]
      type: [object]
    UserUsage:
      properties:
        buckets: {format: int64, type: [integer]}
        bytes: {format: int64, type: [integer]}
        classes: {additionalProperties: {$ref: '#/components/schemas/ClassUsage'}, type: [object]}
        deleteMarkers: {format: int64, type: [integer]}
        lastHour: {$ref: '#/components/schemas/HourUsage'}
        objects: {format: int64, type: [integer]}
        oldBytes: {format: int64, type: [integer]}
        oldVersions: {format: int64, type: [integer]}
        totalBytes: {format: int64, type: [integer]}
        uploadBytes: {format: int64, type: [integer]}
        uploads: {format: int64, type: [integer]}
      required:
        - buckets
        - totalBytes
        - classes
        - lastHour
        - objects
        - bytes
        - oldVersions
        - oldBytes
        - deleteMarkers
        - uploads
        - uploadBytes
      type: [object]
    Work:
      properties:
        damagedObjects: {format: int64, type: [integer]}
        eventsWaiting: {format: int64, type: [integer]}
        garbageObjects: {format: int64, type: [integer]}
        lifecycleExpired: {format: int64, type: [integer]}
        lifecycleTransitioned: {format: int64, type: [integer]}
        removals: {items: {type: [string]}, type: [array]}
        replicationsWaiting: {format: int64, type: [integer]}
        scrubbedBytes: {format: int64, type: [integer]}
        scrubs: {format: int64, type: [integer]}
        slotMoves: {items: {$ref: '#/components/schemas/SlotMove'}, type: [array]}
        trashedBytes: {format: int64, type: [integer]}
        unconfirmedServers: {format: int64, type: [integer]}
      required:
        - removals
        - slotMoves
        - garbageObjects
        - eventsWaiting
        - replicationsWaiting
        - lifecycleExpired
        - lifecycleTransitioned
        - unconfirmedServers
        - scrubs
        - scrubbedBytes
        - damagedObjects
        - trashedBytes
      type: [object]
paths:
  /audit:
    get:
      operationId: list-audit
      parameters:
        - {in: query, name: from, schema: {format: date-time, type: [string]}}
        - {in: query, name: to, schema: {format: date-time, type: [string]}}
        - {in: query, name: user, schema: {type: [string]}}
        - {in: query, name: action, schema: {type: [string]}}
        - {in: query, name: text, schema: {type: [string]}}
        - {in: query, name: after, schema: {type: [string]}}
        - in: query
          name: limit
          schema: {default: 100, format: int64, maximum: 1000, minimum: 1, type: [integer]}
      responses:
        "200": {content: {application/json: {schema: {$ref: '#/components/schemas/AuditPage'}}}}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "422": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
  /buckets:
    get:
      operationId: list-buckets
      parameters:
        - {in: query, name: owner, schema: {type: [string]}}
        - {in: query, name: prefix, schema: {type: [string]}}
        - {in: query, name: after, schema: {type: [string]}}
        - in: query
          name: limit
          schema: {default: 100, format: int64, maximum: 1000, minimum: 1, type: [integer]}
        - {in: query, name: total, schema: {type: [boolean]}}
      responses:
        "200": {content: {application/json: {schema: {$ref: '#/components/schemas/BucketPage'}}}}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "422": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
  /buckets/{bucket}:
    delete:
      operationId: delete-bucket
      parameters:
        - {in: path, name: bucket, required: true, schema: {type: [string]}}
        - {in: header, name: If-Match, schema: {type: [string]}}
        - {in: query, name: locked, schema: {type: [boolean]}}
      responses:
        "204": {}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "422": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
    get:
      operationId: get-bucket
      parameters: [{in: path, name: bucket, required: true, schema: {type: [string]}}]
      responses:
        "200":
          content: {application/json: {schema: {$ref: '#/components/schemas/Bucket'}}}
          headers: {ETag: {schema: {type: [string]}}}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "422": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
    patch:
      operationId: change-bucket
      parameters:
        - {in: path, name: bucket, required: true, schema: {type: [string]}}
        - {in: header, name: If-Match, schema: {type: [string]}}
      requestBody:
        content: {application/json: {schema: {$ref: '#/components/schemas/BucketChange'}}}
        required: true
      responses:
        "200":
          content: {application/json: {schema: {$ref: '#/components/schemas/Bucket'}}}
          headers: {ETag: {schema: {type: [string]}}}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "422": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
  /buckets/{bucket}/replicate:
    post:
      operationId: replicate-bucket
      parameters:
        - {in: path, name: bucket, required: true, schema: {type: [string]}}
        - {in: query, name: after, schema: {type: [string]}}
      responses:
        "200": {content: {application/json: {schema: {$ref: '#/components/schemas/ReplicationPage'}}}}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "422": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
  /buckets/{bucket}/replication-target:
    put:
      operationId: set-replication-target
      parameters: [{in: path, name: bucket, required: true, schema: {type: [string]}}]
      requestBody:
        content: {application/json: {schema: {$ref: '#/components/schemas/ReplicationTarget'}}}
        required: true
      responses:
        "204": {}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "422": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
  /cluster:
    get:
      operationId: get-cluster
      responses:
        "200": {content: {application/json: {schema: {$ref: '#/components/schemas/Cluster'}}}}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
  /defaults:
    get:
      operationId: get-defaults
      responses:
        "200":
          content: {application/json: {schema: {$ref: '#/components/schemas/Defaults'}}}
          headers: {ETag: {schema: {type: [string]}}}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
    patch:
      operationId: change-defaults
      parameters: [{in: header, name: If-Match, schema: {type: [string]}}]
      requestBody:
        content: {application/json: {schema: {$ref: '#/components/schemas/DefaultsChange'}}}
        required: true
      responses:
        "200":
          content: {application/json: {schema: {$ref: '#/components/schemas/Defaults'}}}
          headers: {ETag: {schema: {type: [string]}}}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "422": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
  /explain:
    get:
      operationId: explain
      parameters:
        - {in: query, name: user, required: true, schema: {type: [string]}}
        - {in: query, name: action, required: true, schema: {type: [string]}}
        - {in: query, name: resource, schema: {type: [string]}}
        - explode: true
          in: query
          name: condition
          schema: {items: {type: [string]}, type: [array, "null"]}
      responses:
        "200": {content: {application/json: {schema: {$ref: '#/components/schemas/Explanation'}}}}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "422": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
  /groups:
    get:
      operationId: list-groups
      parameters:
        - {in: query, name: after, schema: {type: [string]}}
        - in: query
          name: limit
          schema: {default: 100, format: int64, maximum: 1000, minimum: 1, type: [integer]}
      responses:
        "200": {content: {application/json: {schema: {$ref: '#/components/schemas/GroupPage'}}}}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "422": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
  /groups/{group}:
    delete:
      operationId: delete-group
      parameters: [{in: path, name: group, required: true, schema: {type: [string]}}]
      responses:
        "204": {}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "422": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
    get:
      operationId: get-group
      parameters: [{in: path, name: group, required: true, schema: {type: [string]}}]
      responses:
        "200":
          content: {application/json: {schema: {$ref: '#/components/schemas/Group'}}}
          headers: {ETag: {schema: {type: [string]}}}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "422": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
    put:
      operationId: put-group
      parameters:
        - {in: path, name: group, required: true, schema: {type: [string]}}
        - {in: header, name: If-Match, schema: {type: [string]}}
      requestBody:
        content: {application/json: {schema: {$ref: '#/components/schemas/Put-groupRequest'}}}
        required: true
      responses:
        "200":
          content: {application/json: {schema: {$ref: '#/components/schemas/Group'}}}
          headers: {ETag: {schema: {type: [string]}}}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "422": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
  /info:
    get:
      operationId: get-info
      responses:
        "200": {content: {application/json: {schema: {$ref: '#/components/schemas/Info'}}}}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
  /settings:
    get:
      operationId: list-settings
      responses:
        "200": {content: {application/json: {schema: {$ref: '#/components/schemas/SettingList'}}}}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
    patch:
      operationId: change-settings
      requestBody:
        content:
          application/json: {schema: {additionalProperties: {format: int64, type: [integer]}, type: [object]}}
        required: true
      responses:
        "200": {content: {application/json: {schema: {$ref: '#/components/schemas/SettingList'}}}}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "422": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
  /targets:
    get:
      operationId: list-targets
      responses:
        "200": {content: {application/json: {schema: {$ref: '#/components/schemas/TargetList'}}}}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
  /targets/{target}:
    delete:
      operationId: delete-target
      parameters: [{in: path, name: target, required: true, schema: {type: [string]}}]
      responses:
        "204": {}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "422": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
    put:
      operationId: put-target
      parameters: [{in: path, name: target, required: true, schema: {type: [string]}}]
      requestBody:
        content: {application/json: {schema: {$ref: '#/components/schemas/NewTarget'}}}
        required: true
      responses:
        "200": {content: {application/json: {schema: {$ref: '#/components/schemas/Target'}}}}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "422": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
  /targets/{target}/test:
    post:
      operationId: test-target
      parameters: [{in: path, name: target, required: true, schema: {type: [string]}}]
      responses:
        "204": {}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "422": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
  /traffic:
    get:
      operationId: list-traffic
      parameters:
        - {in: query, name: after, schema: {type: [string]}}
        - in: query
          name: limit
          schema: {default: 100, format: int64, maximum: 10000, minimum: 1, type: [integer]}
        - {in: query, name: over, schema: {type: [boolean]}}
      responses:
        "200": {content: {application/json: {schema: {$ref: '#/components/schemas/PeriodPage'}}}}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "422": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
  /traffic/{name}:
    delete:
      operationId: delete-traffic
      parameters: [{in: path, name: name, required: true, schema: {type: [string]}}]
      responses:
        "204": {}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "422": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
    get:
      operationId: get-traffic
      parameters: [{in: path, name: name, required: true, schema: {type: [string]}}]
      responses:
        "200": {content: {application/json: {schema: {$ref: '#/components/schemas/PeriodTraffic'}}}}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "422": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
  /usage-history:
    get:
      operationId: get-usage-history
      parameters:
        - {in: query, name: user, schema: {type: [string]}}
        - {in: query, name: bucket, schema: {type: [string]}}
        - {in: query, name: from, schema: {format: date-time, type: [string]}}
        - {in: query, name: to, schema: {format: date-time, type: [string]}}
        - {in: query, name: format, schema: {enum: [json, csv], type: [string]}}
        - {in: header, name: Accept, schema: {type: [string]}}
      responses:
        "200":
          content:
            application/json: {schema: {$ref: '#/components/schemas/UsageHistory'}}
            text/csv: {schema: {type: [string]}}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "422": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
  /users:
    get:
      operationId: list-users
      parameters:
        - {in: query, name: after, schema: {type: [string]}}
        - in: query
          name: limit
          schema: {default: 100, format: int64, maximum: 1000, minimum: 1, type: [integer]}
        - {in: query, name: email, schema: {type: [string]}}
        - {in: query, name: group, schema: {type: [string]}}
        - {in: query, name: owner, schema: {type: [string]}}
        - {in: query, name: key, schema: {type: [string]}}
      responses:
        "200": {content: {application/json: {schema: {$ref: '#/components/schemas/UserPage'}}}}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "422": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
    post:
      operationId: create-user
      requestBody:
        content: {application/json: {schema: {$ref: '#/components/schemas/NewUser'}}}
        required: true
      responses:
        "201":
          content: {application/json: {schema: {$ref: '#/components/schemas/User'}}}
          headers: {ETag: {schema: {type: [string]}}}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "422": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
  /users/{user}:
    delete:
      operationId: delete-user
      parameters: [{in: path, name: user, required: true, schema: {type: [string]}}]
      responses:
        "204": {}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "422": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
    get:
      operationId: get-user
      parameters: [{in: path, name: user, required: true, schema: {type: [string]}}]
      responses:
        "200":
          content: {application/json: {schema: {$ref: '#/components/schemas/User'}}}
          headers: {ETag: {schema: {type: [string]}}}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "422": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
    patch:
      operationId: change-user
      parameters:
        - {in: path, name: user, required: true, schema: {type: [string]}}
        - {in: header, name: If-Match, schema: {type: [string]}}
      requestBody:
        content: {application/json: {schema: {$ref: '#/components/schemas/UserChange'}}}
        required: true
      responses:
        "200":
          content: {application/json: {schema: {$ref: '#/components/schemas/User'}}}
          headers: {ETag: {schema: {type: [string]}}}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "422": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
  /users/{user}/accounts:
    post:
      operationId: create-account
      parameters: [{in: path, name: user, required: true, schema: {type: [string]}}]
      requestBody:
        content: {application/json: {schema: {$ref: '#/components/schemas/NewAccount'}}}
        required: true
      responses:
        "201": {content: {application/json: {schema: {$ref: '#/components/schemas/Account'}}}}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "422": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
  /users/{user}/accounts/{account}:
    delete:
      operationId: delete-account
      parameters:
        - {in: path, name: user, required: true, schema: {type: [string]}}
        - {in: path, name: account, required: true, schema: {type: [string]}}
      responses:
        "204": {}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "422": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
    get:
      operationId: get-account
      parameters:
        - {in: path, name: user, required: true, schema: {type: [string]}}
        - {in: path, name: account, required: true, schema: {type: [string]}}
      responses:
        "200": {content: {application/json: {schema: {$ref: '#/components/schemas/Account'}}}}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "422": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
    patch:
      operationId: change-account
      parameters:
        - {in: path, name: user, required: true, schema: {type: [string]}}
        - {in: path, name: account, required: true, schema: {type: [string]}}
      requestBody:
        content: {application/json: {schema: {$ref: '#/components/schemas/AccountChange'}}}
        required: true
      responses:
        "200": {content: {application/json: {schema: {$ref: '#/components/schemas/Account'}}}}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "422": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
  /users/{user}/keys:
    post:
      operationId: create-key
      parameters: [{in: path, name: user, required: true, schema: {type: [string]}}]
      requestBody:
        content: {application/json: {schema: {$ref: '#/components/schemas/NewKey'}}}
        required: true
      responses:
        "201": {content: {application/json: {schema: {$ref: '#/components/schemas/Key'}}}}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "422": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
  /users/{user}/keys/{key}:
    delete:
      operationId: delete-key
      parameters:
        - {in: path, name: user, required: true, schema: {type: [string]}}
        - {in: path, name: key, required: true, schema: {type: [string]}}
      responses:
        "204": {}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "422": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
    put:
      operationId: replace-key
      parameters:
        - {in: path, name: user, required: true, schema: {type: [string]}}
        - {in: path, name: key, required: true, schema: {type: [string]}}
      requestBody:
        content: {application/json: {schema: {$ref: '#/components/schemas/KeyChange'}}}
        required: true
      responses:
        "204": {}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "422": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
  /users/{user}/usage:
    get:
      operationId: get-usage
      parameters: [{in: path, name: user, required: true, schema: {type: [string]}}]
      responses:
        "200": {content: {application/json: {schema: {$ref: '#/components/schemas/UserUsage'}}}}
        "400": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "404": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "409": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "412": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "422": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "500": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
        "503": {content: {application/problem+json: {schema: {$ref: '#/components/schemas/ErrorModel'}}}}
servers: [{url: /-/admin/v1}]
