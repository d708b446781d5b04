components:
  schemas:
    Account:
      properties:
        disabled:
          description: The keys of the account are refused.
          type: boolean
        keys:
          items:
            $ref: "#/components/schemas/Key"
          type: array
        label:
          description: "What the customer calls the keys. Missing: the name."
          type: string
        name:
          type: string
        policy:
          description: Must allow each request, besides the policies of the user.
      required:
        - name
        - keys
      type: object
    AccountChange:
      additionalProperties: false
      properties:
        disabled:
          type: boolean
        policy:
          description: A policy without principals. null removes it.
      type: object
    AccountGroup:
      properties:
        disabled:
          description: All requests of its users are refused.
          type: boolean
        name:
          type: string
        policies:
          description: The names of its inline and attached policies.
          items:
            type: string
          type: array
      required:
        - name
        - policies
      type: object
    Announce-maintenanceRequest:
      additionalProperties: false
      properties:
        seconds:
          description: How long it lasts from now on.
          format: int64
          maximum: 604800
          minimum: 1
          type: integer
      required:
        - seconds
      type: object
    AuditEntry:
      properties:
        accessKey:
          description: That has signed the request.
          type: string
        action:
          description: "An operationId of this document, such as change-user. If state is refused: the method and the path."
          type: string
        address:
          description: Of the client.
          type: string
        after:
          description: The same after the change.
        before:
          description: What was changed, as it was before.
        error:
          type: string
        host:
          description: Id of the host that has made the entry.
          type: string
        id:
          type: string
        parentKey:
          description: "If accessKey is temporary: the key that it stems from."
          type: string
        skipped:
          description: Further refused requests that have no entry of their own.
          format: int64
          type: integer
        state:
          description: "begun: the change may still run. If not, its gateway has died, and nobody knows whether the change was made."
          enum:
            - begun
            - done
            - failed
            - refused
          type: string
        subject:
          description: "What it is about: a user, a bucket or a setting."
          type: string
        time:
          format: date-time
          type: string
        user:
          description: Id of the user that sent the request.
          type: string
        via:
          description: api, s3, or command for a command on a host with the mount.
          type: string
      required:
        - time
        - id
        - state
        - host
        - via
        - action
      type: object
    AuditPage:
      properties:
        entries:
          items:
            $ref: "#/components/schemas/AuditEntry"
          type: array
        next:
          description: "If there may be more: the value of after for the next page. Also a page without entries can have it, because each request reads only a part of a large log."
          type: string
      required:
        - entries
      type: object
    Backup:
      properties:
        damaged:
          description: A verification has found damage that is not healed.
          type: boolean
        failing:
          description: A repository is gone, or the last work with it has failed.
          type: boolean
        overdue:
          type: boolean
        time:
          description: Of the last good backup of the whole store. Missing without one.
          format: date-time
          type: string
        verified:
          description: When the repository of that backup was last verified.
          format: date-time
          type: string
      required:
        - overdue
        - damaged
      type: object
    BackupList:
      properties:
        backup:
          $ref: "#/components/schemas/Backup"
        damageFiles:
          description: In the store, one for each damaged repository, listed or not.
          items:
            type: string
          type: array
        problems:
          description: Those of ostor status that are about backups.
          items:
            $ref: "#/components/schemas/Problem"
          type: array
        repositories:
          description: The one with the newest backup first.
          items:
            $ref: "#/components/schemas/Repository"
          type: array
      required:
        - backup
        - repositories
        - damageFiles
      type: object
    Bucket:
      properties:
        acl:
          description: Only in the reply about a single bucket.
          items:
            $ref: "#/components/schemas/Grant"
          type: array
        created:
          format: date-time
          type: string
        id:
          description: A bucket that is deleted and created again gets a new id.
          type: string
        limits:
          $ref: "#/components/schemas/Limits"
        name:
          type: string
        objectLock:
          description: Objects can be protected against deletion.
          type: boolean
        owner:
          description: Id of a user.
          type: string
        usage:
          $ref: "#/components/schemas/Usage"
          description: Missing while a name server cannot say it.
        versioning:
          enum:
            - none
            - enabled
            - suspended
          type: string
      required:
        - name
        - id
        - owner
        - created
        - versioning
        - objectLock
        - limits
      type: object
    BucketAccess:
      properties:
        abac:
          description: Policies can ask about the tags of the bucket.
          type: boolean
        blockPublicAccess:
          description: The bucket's own settings that are on.
          items:
            type: string
          type: array
        blockedByCluster:
          description: The cluster turns all four settings on.
          type: boolean
        cors:
          items:
            $ref: "#/components/schemas/BucketCORS"
          type: array
        defaultRetention:
          $ref: "#/components/schemas/DefaultRetention"
        encryption:
          $ref: "#/components/schemas/BucketEncryption"
        events:
          items:
            $ref: "#/components/schemas/BucketEvents"
          type: array
        inventories:
          items:
            $ref: "#/components/schemas/BucketInventory"
          type: array
        lifecycle:
          description: The rules.
          items: {}
          type: array
        logging:
          description: BUCKET/PREFIX that gets the access logs.
          type: string
        ownership:
          enum:
            - ObjectWriter
            - BucketOwnerPreferred
            - BucketOwnerEnforced
          type: string
        policy: {}
        public:
          description: The policy or the ACL allows something to everybody.
          type: boolean
        replication:
          items:
            $ref: "#/components/schemas/BucketReplication"
          type: array
        requesterPays:
          type: boolean
        tags:
          additionalProperties:
            type: string
          type: object
        website:
          $ref: "#/components/schemas/BucketWebsite"
      required:
        - public
        - blockPublicAccess
        - ownership
        - encryption
        - cors
        - replication
        - events
        - inventories
        - lifecycle
      type: object
    BucketCORS:
      properties:
        methods:
          items:
            type: string
          type: array
        origins:
          items:
            type: string
          type: array
      required:
        - origins
        - methods
      type: object
    BucketChange:
      additionalProperties: false
      properties:
        limits:
          additionalProperties:
            format: double
            type:
              - number
              - "null"
          description: New limits by name. null brings the default back.
          type: object
        owner:
          description: Id of the new owner. The objects go with the bucket.
          type: string
      type: object
    BucketEncryption:
      properties:
        byCluster:
          description: A setting of the cluster has chosen the method.
          type: boolean
        keyId:
          description: "Name of the key in the KMS. Missing: the default key."
          type: string
        method:
          enum:
            - none
            - SSE-S3
            - SSE-KMS
          type: string
        refusesSseC:
          type: boolean
      required:
        - method
      type: object
    BucketEvents:
      properties:
        events:
          items:
            type: string
          type: array
        prefix:
          type: string
        suffix:
          type: string
        target:
          description: Its ARN.
          type: string
      required:
        - target
        - events
      type: object
    BucketInventory:
      properties:
        bucket:
          description: Its ARN.
          type: string
        enabled:
          type: boolean
        id:
          type: string
      required:
        - id
        - enabled
        - bucket
      type: object
    BucketPage:
      properties:
        buckets:
          items:
            $ref: "#/components/schemas/Bucket"
          type: array
        next:
          description: "If there are more: the value of after for the next page."
          type: string
        total:
          description: All buckets that fit owner and prefix, if asked for.
          format: int64
          type: integer
      required:
        - buckets
      type: object
    BucketReplication:
      properties:
        bucket:
          type: string
        enabled:
          type: boolean
        endpoint:
          description: "Missing: the bucket is in this store."
          type: string
        id:
          type: string
        prefix:
          type: string
      required:
        - id
        - enabled
        - bucket
      type: object
    BucketWebsite:
      properties:
        error:
          type: string
        index:
          type: string
        redirectTo:
          description: The host that gets all requests.
          type: string
        routingRules:
          format: int64
          type: integer
      type: object
    Capacity:
      properties:
        freeBytes:
          description: What ostor can still use. Some file systems reserve a part.
          format: int64
          type: integer
        fullAt:
          description: Estimate of when nothing is free any more. It is based on the median growth of the last 28 days. It is missing when less than 2 days are known, when there is no clear trend, or when it would take more than 10 years.
          format: date-time
          type: string
        growthPerDay:
          description: Bytes a day, on which fullAt is based.
          format: int64
          type: integer
        totalBytes:
          format: int64
          type: integer
        usedBytes:
          description: All files of the file system, also files of other programs.
          format: int64
          type: integer
      required:
        - totalBytes
        - usedBytes
        - freeBytes
      type: object
    ClassUsage:
      properties:
        bytes:
          format: int64
          type: integer
        deleteMarkers:
          format: int64
          type: integer
        objects:
          description: Current versions, without delete markers.
          format: int64
          type: integer
        oldBytes:
          format: int64
          type: integer
        oldVersions:
          format: int64
          type: integer
        uploadBytes:
          format: int64
          type: integer
        uploads:
          description: Unfinished multipart uploads.
          format: int64
          type: integer
      required:
        - objects
        - bytes
        - oldVersions
        - oldBytes
        - deleteMarkers
        - uploads
        - uploadBytes
      type: object
    Cluster:
      properties:
        backup:
          $ref: "#/components/schemas/Backup"
          description: Missing if the state of the backups can't be read.
        capacity:
          $ref: "#/components/schemas/Capacity"
          description: Missing if the file system does not say its size.
        health:
          description: Counts and details, as ostor status --json prints them.
        hosts:
          items:
            $ref: "#/components/schemas/Host"
          type: array
        notes:
          description: Planned work, and problems of hosts in maintenance.
          items:
            $ref: "#/components/schemas/Note"
          type: array
        problems:
          description: What an administrator should do, the worst first.
          items:
            $ref: "#/components/schemas/Problem"
          type: array
        repairs:
          $ref: "#/components/schemas/Repairs"
          description: Missing if no damage is known.
        services:
          items:
            $ref: "#/components/schemas/Service"
          type: array
        space:
          $ref: "#/components/schemas/Space"
          description: Where the space of the store is. Unknown figures are missing.
        state:
          description: "As ostor status says it. degraded: clients can use all data, but see the problems. down: clients can't use a part of their data, or can't write. unknown: the storage does not answer."
          enum:
            - well
            - degraded
            - down
            - unknown
          type: string
        time:
          description: When this was found out. Usually that is some seconds ago.
          format: date-time
          type: string
        version:
          description: The version of ostor that the answering gateway runs.
          type: string
        work:
          $ref: "#/components/schemas/Work"
      required:
        - time
        - state
        - problems
        - hosts
        - services
        - work
      type: object
    ClusterLoad:
      properties:
        hosts:
          description: The busiest first.
          items:
            $ref: "#/components/schemas/HostLoad"
          type: array
        seconds:
          description: How long it took. All rates are averages over this time.
          format: double
          type: number
        silent:
          description: Hosts that did not answer, each with the reason. The total lacks them.
          items:
            type: string
          type: array
        time:
          description: When the measurement ended. Usually that is some seconds ago.
          format: date-time
          type: string
        total:
          $ref: "#/components/schemas/Load"
      required:
        - time
        - seconds
        - total
        - hosts
        - silent
      type: object
    Config:
      properties:
        restart:
          description: Hosts that need a restart to apply all settings.
          items:
            type: string
          type: array
        settings:
          items:
            $ref: "#/components/schemas/ConfigSetting"
          type: array
        silent:
          description: Hosts that are stopped, or too old to take settings from the cluster.
          items:
            type: string
          type: array
      required:
        - settings
        - restart
        - silent
      type: object
    ConfigSetting:
      properties:
        allowed:
          description: The range or the choices, for people.
          type: string
        byCommand:
          description: Only ostor config set, run on a host, can change it.
          type: boolean
        choices:
          items:
            type: string
          type: array
        default:
          description: Empty if there is none, or if the meaning says it.
          type: string
        isSet:
          description: Somebody has chosen the value, even if it is the default.
          type: boolean
        meaning:
          type: string
        name:
          type: string
        overrides:
          description: Hosts whose own value wins.
          items:
            $ref: "#/components/schemas/HostValue"
          type: array
        reloads:
          description: A change applies without a restart.
          type: boolean
        type:
          enum:
            - text
            - path
            - address
            - url
            - rate
            - list
            - switch
            - number
            - size
            - duration
          type: string
        value:
          description: The cluster's value, or else the default. Secrets in a URL are hidden.
          type: string
        waiting:
          description: Hosts that get the value at their next restart.
          items:
            type: string
          type: array
      required:
        - name
        - value
        - isSet
        - default
        - type
        - meaning
        - reloads
        - byCommand
      type: object
    Consumer:
      properties:
        bucket:
          type: string
        buckets:
          format: int64
          type: integer
        bytes:
          format: int64
          type: integer
        deleteMarkers:
          format: int64
          type: integer
        objects:
          description: Current versions, without delete markers.
          format: int64
          type: integer
        oldBytes:
          format: int64
          type: integer
        oldVersions:
          format: int64
          type: integer
        owner:
          description: Id of a user.
          type: string
        totalBytes:
          description: Bytes of all versions and unfinished uploads.
          format: int64
          type: integer
        uploadBytes:
          format: int64
          type: integer
        uploads:
          description: Unfinished multipart uploads.
          format: int64
          type: integer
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
      type: object
    DeclaredAccount:
      additionalProperties: false
      properties:
        buckets:
          items:
            $ref: "#/components/schemas/DeclaredBucket"
          type: array
        email:
          description: "Of the root user. Missing: the first user of the store."
          type: string
        groups:
          items:
            $ref: "#/components/schemas/DeclaredGroup"
          type: array
        line:
          description: In the client's file. Errors repeat it.
          format: int64
          type: integer
        ownerKeys:
          description: Keys of the root user.
          items:
            $ref: "#/components/schemas/DeclaredKey"
          type: array
        policies:
          items:
            $ref: "#/components/schemas/DeclaredPolicy"
          type: array
        quota:
          description: Bytes. 0 is no limit.
          format: int64
          type: integer
        users:
          items:
            $ref: "#/components/schemas/DeclaredUser"
          type: array
      type: object
    DeclaredBucket:
      additionalProperties: false
      properties:
        line:
          description: In the client's file. Errors repeat it.
          format: int64
          type: integer
        name:
          type: string
        quota:
          description: Bytes. 0 is no limit.
          format: int64
          type: integer
        versioning:
          description: false is refused once versioning is enabled.
          type: boolean
      required:
        - name
      type: object
    DeclaredChange:
      properties:
        account:
          description: Address of the root user.
          type: string
        action:
          enum:
            - create
            - update
            - delete
          type: string
        fields:
          items:
            $ref: "#/components/schemas/DeclaredField"
          type: array
        kind:
          description: owner (the account), bucket, policy, group, user or key.
          type: string
        name:
          type: string
        of:
          description: The holder of a key or of an inline policy.
          type: string
      required:
        - action
        - account
        - kind
        - name
      type: object
    DeclaredField:
      properties:
        from:
          type: string
        name:
          type: string
        to:
          type: string
      required:
        - name
      type: object
    DeclaredGroup:
      additionalProperties: false
      properties:
        adopt:
          description: Change it even if this operation has not made it.
          type: boolean
        delete:
          description: Only for what this operation has made.
          type: boolean
        line:
          description: In the client's file. Errors repeat it.
          format: int64
          type: integer
        name:
          description: "Of a key: the access key."
          type: string
        policies:
          description: Names of all attached policies.
          items:
            type: string
          type: array
        policy:
          description: An inline policy.
        read:
          description: BUCKET or BUCKET/FOLDER.
          items:
            type: string
          type: array
        readWrite:
          description: BUCKET or BUCKET/FOLDER.
          items:
            type: string
          type: array
      required:
        - name
      type: object
    DeclaredItem:
      properties:
        account:
          description: Address of the root user.
          type: string
        kind:
          description: owner (the account), bucket, policy, group, user or key.
          type: string
        name:
          type: string
        of:
          description: The holder of a key or of an inline policy.
          type: string
      required:
        - account
        - kind
        - name
      type: object
    DeclaredKey:
      additionalProperties: false
      properties:
        adopt:
          description: Change it even if this operation has not made it.
          type: boolean
        delete:
          description: Only for what this operation has made.
          type: boolean
        disabled:
          type: boolean
        expires:
          format: date-time
          type: string
        iam:
          description: One of the holder's two own keys, not an application key.
          type: boolean
        line:
          description: In the client's file. Errors repeat it.
          format: int64
          type: integer
        name:
          description: "Of a key: the access key."
          type: string
        secretKey:
          type: string
      required:
        - name
      type: object
    DeclaredPolicy:
      additionalProperties: false
      properties:
        adopt:
          description: Change it even if this operation has not made it.
          type: boolean
        delete:
          description: Only for what this operation has made.
          type: boolean
        line:
          description: In the client's file. Errors repeat it.
          format: int64
          type: integer
        name:
          description: "Of a key: the access key."
          type: string
        policy:
          description: A policy without principals.
      required:
        - name
      type: object
    DeclaredReport:
      properties:
        changes:
          items:
            $ref: "#/components/schemas/DeclaredChange"
          type: array
        kept:
          description: Declared earlier, or a part of a declared user or group, but not described.
          items:
            $ref: "#/components/schemas/DeclaredItem"
          type: array
        more:
          description: "The work is not finished: repeat the request."
          type: boolean
      required:
        - changes
        - kept
      type: object
    DeclaredRequest:
      additionalProperties: false
      properties:
        account:
          $ref: "#/components/schemas/DeclaredAccount"
          description: Settings that are missing stay as they are.
        createFirstUser:
          description: As a system account, if they are missing.
          type: boolean
        dryRun:
          description: Change nothing, but find all changes and conflicts.
          type: boolean
        onlyNew:
          description: Refuse what exists, and leave what is made unmarked.
          type: boolean
      required:
        - account
      type: object
    DeclaredUser:
      additionalProperties: false
      properties:
        adopt:
          description: Change it even if this operation has not made it.
          type: boolean
        delete:
          description: Only for what this operation has made.
          type: boolean
        disabled:
          type: boolean
        groups:
          description: Names of all groups of the user.
          items:
            type: string
          type: array
        keys:
          items:
            $ref: "#/components/schemas/DeclaredKey"
          type: array
        line:
          description: In the client's file. Errors repeat it.
          format: int64
          type: integer
        name:
          description: "Of a key: the access key."
          type: string
        policies:
          description: Names of all attached policies.
          items:
            type: string
          type: array
        policy:
          description: An inline policy.
        read:
          description: BUCKET or BUCKET/FOLDER.
          items:
            type: string
          type: array
        readWrite:
          description: BUCKET or BUCKET/FOLDER.
          items:
            type: string
          type: array
      required:
        - name
      type: object
    DefaultRetention:
      properties:
        days:
          format: int64
          type: integer
        mode:
          enum:
            - GOVERNANCE
            - COMPLIANCE
          type: string
        years:
          format: int64
          type: integer
      required:
        - mode
      type: object
    Defaults:
      properties:
        bucket:
          $ref: "#/components/schemas/Limits"
        user:
          $ref: "#/components/schemas/Limits"
      required:
        - user
        - bucket
      type: object
    DefaultsChange:
      additionalProperties: false
      properties:
        bucket:
          additionalProperties:
            format: double
            type:
              - number
              - "null"
          description: New limits by name. null removes one.
          type: object
        user:
          additionalProperties:
            format: double
            type:
              - number
              - "null"
          description: New limits by name. null removes one.
          type: object
      type: object
    DeletedPage:
      properties:
        deleted:
          description: Versions and delete markers.
          format: int64
          type: integer
        next:
          description: "If there are more: the value of after for the next page."
          type: string
        protected:
          description: Versions that stay, because object lock protects them.
          format: int64
          type: integer
      required:
        - deleted
        - protected
      type: object
    ErrorDetail:
      properties:
        location:
          description: Where the error occurred, e.g. 'body.items[3].tags' or 'path.thing-id'
          type: string
        message:
          description: Error message text
          type: string
        value:
          description: The value at the given location
      type: object
    ErrorModel:
      properties:
        detail:
          description: A human-readable explanation specific to this occurrence of the problem.
          examples:
            - Property foo is required but is missing.
          type: string
        errors:
          description: Optional list of individual error details
          items:
            $ref: "#/components/schemas/ErrorDetail"
          type: array
        instance:
          description: A URI reference that identifies the specific occurrence of the problem.
          examples:
            - https://example.com/error-log/abc123
          format: uri
          type: string
        status:
          description: HTTP status code
          examples:
            - 400
          format: int64
          type: integer
        title:
          description: A short, human-readable summary of the problem type. This value should not change between occurrences of the error.
          examples:
            - Bad Request
          type: string
        type:
          default: about:blank
          description: A URI reference to human-readable documentation for the error.
          examples:
            - https://example.com/errors/example
          format: uri
          type: string
      type: object
    Explanation:
      properties:
        allowed:
          type: boolean
        reason:
          type: string
        rule:
          description: Name of the rule that decided.
          type: string
      required:
        - allowed
        - rule
        - reason
      type: object
    FailedCopy:
      properties:
        current:
          description: It is the current version of its key.
          type: boolean
        key:
          type: string
        lacking:
          description: Destinations without the version. Others lack a change of it.
          items:
            type: string
          type: array
        modified:
          format: date-time
          type: string
        size:
          format: int64
          type: integer
        status:
          enum:
            - FAILED
            - PENDING
          type: string
        versionId:
          type: string
      required:
        - key
        - versionId
        - status
        - size
        - modified
        - current
      type: object
    FailedCopyPage:
      properties:
        copies:
          description: By key, the newest first. It can be empty although there is a next page.
          items:
            $ref: "#/components/schemas/FailedCopy"
          type: array
        next:
          description: "If there are more: the value of after for the next page."
          type: string
        searched:
          description: Versions in this page, with any status.
          format: int64
          type: integer
      required:
        - copies
        - searched
      type: object
    Grant:
      properties:
        grantee:
          description: Id of a user, or the URI of a group.
          type: string
        permission:
          enum:
            - READ
            - WRITE
            - READ_ACP
            - WRITE_ACP
            - FULL_CONTROL
          type: string
      required:
        - grantee
        - permission
      type: object
    Group:
      properties:
        name:
          type: string
        policy: {}
      required:
        - name
        - policy
      type: object
    GroupPage:
      properties:
        groups:
          items:
            $ref: "#/components/schemas/Group"
          type: array
        next:
          description: "If there are more: the value of after for the next page."
          type: string
      required:
        - groups
      type: object
    HeldPolicy:
      properties:
        group:
          description: The user has the policy through this group.
          type: string
        kind:
          enum:
            - inline
            - attached
            - boundary
            - trust
            - key
            - operator
            - operator-group
          type: string
        name:
          description: Of the policy, the operator group or the access key.
          type: string
        policy: {}
        wholeAccount:
          description: The policy limits everybody in the account.
          type: boolean
      required:
        - kind
        - policy
      type: object
    Host:
      properties:
        addresses:
          description: Where its agent answers.
          items:
            type: string
          type: array
        drained:
          description: An administrator wants no services there.
          type: boolean
        heartbeat:
          description: The last one, by the clock of the host. The agent sends them through the mount. So a host with a recent heartbeat can write to the storage.
          format: date-time
          type: string
        id:
          type: string
        maintenanceUntil:
          description: The end of its announced maintenance.
          format: date-time
          type: string
        name:
          type: string
        state:
          description: "active: its agent works. silent: it sends no heartbeats. failed: it can get no services, see trouble. stopped: its agent does not run. manual: it has no agent, but runs services."
          enum:
            - active
            - silent
            - failed
            - stopped
            - manual
          type: string
        trouble:
          description: Why the host gets no services.
          type: string
      required:
        - id
        - state
        - drained
        - addresses
      type: object
    HostLoad:
      properties:
        bytesInPerSecond:
          description: From clients.
          format: double
          type: number
        bytesOutPerSecond:
          description: To clients.
          format: double
          type: number
        errorsPerSecond:
          description: Replies with a 5xx status.
          format: double
          type: number
        id:
          type: string
        latency95Ms:
          description: 95 % of the replies began within this time. 0 without requests.
          format: double
          type: number
        memoryBytes:
          description: The resident memory of ostor's processes.
          format: int64
          type: integer
        name:
          type: string
        processors:
          description: How many processors ostor keeps busy.
          format: double
          type: number
        requestsPerSecond:
          description: Without requests of the management API.
          format: double
          type: number
      required:
        - id
        - name
        - requestsPerSecond
        - errorsPerSecond
        - bytesInPerSecond
        - bytesOutPerSecond
        - latency95Ms
        - processors
        - memoryBytes
      type: object
    HostValue:
      properties:
        host:
          type: string
        value:
          type: string
      required:
        - host
        - value
      type: object
    HourUsage:
      properties:
        averageBytes:
          format: int64
          type: integer
        begin:
          format: date-time
          type: string
        peakBytes:
          description: Not less than the true peak, but it can be more.
          format: int64
          type: integer
      required:
        - averageBytes
        - peakBytes
      type: object
    Info:
      properties:
        volume:
          description: Id of the volume that this endpoint serves.
          type: string
      required:
        - volume
      type: object
    Job:
      properties:
        done:
          description: What the job has done since its process started, or of total.
          format: int64
          type: integer
        failures:
          description: Rounds that failed.
          format: int64
          type: integer
        host:
          description: Id of the host.
          type: string
        hostName:
          type: string
        lastError:
          description: It stays after the job has recovered.
          type: string
        lastErrorAt:
          format: date-time
          type: string
        lastSuccess:
          description: End of the last round without an error.
          format: date-time
          type: string
        name:
          type: string
        next:
          description: When the next round begins, if it has a time.
          format: date-time
          type: string
        rounds:
          description: Since the process started.
          format: int64
          type: integer
        service:
          description: Id of the service. Missing for a job of a whole process.
          type: string
        serviceType:
          enum:
            - name-server
            - object-server
            - gateway
          type: string
        state:
          description: "idle: it waits for work. waiting: for the time of its next round. failing: its last round failed, or it reports trouble; it retries by itself."
          enum:
            - idle
            - waiting
            - running
            - failing
            - stopped
          type: string
        total:
          description: Missing if the work has no known end.
          format: int64
          type: integer
        unit:
          description: What done and total count. Missing if the job counts nothing.
          type: string
      required:
        - name
        - state
        - host
        - done
        - rounds
        - failures
      type: object
    JobList:
      properties:
        jobs:
          description: Sorted by host, service and name.
          items:
            $ref: "#/components/schemas/Job"
          type: array
        silent:
          description: Hosts whose jobs are missing, each with the reason.
          items:
            type: string
          type: array
      required:
        - jobs
        - silent
      type: object
    Key:
      properties:
        accessKey:
          type: string
        created:
          format: date-time
          type: string
        disabled:
          description: The operator has, and the customer cannot undo it.
          type: boolean
        expires:
          description: The key is refused from then on.
          format: date-time
          type: string
        inactive:
          description: The customer or the operator has switched the key off.
          type: boolean
        lastUsed:
          description: Right to the minute. Only in the reply about one user.
          format: date-time
          type: string
        secretKey:
          description: Only in the reply to the request that made the key.
          type: string
      required:
        - accessKey
        - created
      type: object
    KeyChange:
      additionalProperties: false
      properties:
        expires:
          description: "When the key stops working. Missing: never."
          format: date-time
          type: string
        secretKey:
          type: string
      required:
        - secretKey
      type: object
    KeyEvent:
      properties:
        accessKey:
          description: That has signed the request.
          type: string
        by:
          description: An account or user, or who has run a command on a host.
          type: string
        parentKey:
          description: "If accessKey is temporary: the key that it stems from."
          type: string
        time:
          format: date-time
          type: string
      required:
        - time
        - by
      type: object
    KeyHistory:
      properties:
        created:
          $ref: "#/components/schemas/KeyEvent"
        deleted:
          $ref: "#/components/schemas/KeyEvent"
        holder:
          $ref: "#/components/schemas/Who"
      type: object
    KeyReissue:
      additionalProperties: false
      properties:
        expires:
          description: "When the new key stops working. Missing: as the old key."
          format: date-time
          type: string
        permanent:
          description: The new key never expires.
          type: boolean
      type: object
    KeyState:
      additionalProperties: false
      properties:
        disabled:
          description: The key and its temporary keys are refused. The customer cannot undo it.
          type: boolean
      required:
        - disabled
      type: object
    KeyUsePage:
      properties:
        lastUsed:
          additionalProperties:
            format: date-time
            type: string
          description: By access key, right to the minute.
          type: object
        next:
          description: "If there are more: the value of after for the next page."
          type: string
      required:
        - lastUsed
      type: object
    Leftover:
      properties:
        accessKey:
          description: That has signed the request.
          type: string
        arn:
          description: Of an entity of IAM that exists.
          type: string
        by:
          description: An account or user, or who has run a command on a host.
          type: string
        change:
          enum:
            - made
            - changed
            - removed
          type: string
        changedSince:
          description: Somebody else has changed it later.
          type: boolean
        disabled:
          description: The key, account or user is disabled.
          type: boolean
        id:
          description: "For a key: of its holder."
          type: string
        item:
          description: Name of an inline policy or a group, or ARN of an attached policy.
          type: string
        kind:
          description: key, account, user, role, group, policy, oidc-provider, bucket, object, operator-group, target, setting or defaults.
          type: string
        name:
          description: The id, if the name is not known.
          type: string
        owner:
          description: "The account. For a key: its holder. For an object: its bucket."
          type: string
        parentKey:
          description: "If accessKey is temporary: the key that it stems from."
          type: string
        part:
          description: "Such as policy or lifecycle. Missing: the whole thing."
          type: string
        time:
          format: date-time
          type: string
        version:
          description: Of an object, unless it is the current one.
          type: string
      required:
        - kind
        - change
        - time
        - by
      type: object
    Leftovers:
      properties:
        items:
          description: Keys first, then other changes by time, and last objects.
          items:
            $ref: "#/components/schemas/Leftover"
          type: array
        keys:
          description: The key, and all keys that stem from it, also deleted ones.
          items:
            type: string
          type: array
        warnings:
          description: Why the list may be incomplete.
          items:
            type: string
          type: array
      required:
        - items
        - keys
        - warnings
      type: object
    Limits:
      properties:
        bytesIn:
          description: Bytes a second from clients.
          format: int64
          type: integer
        bytesOut:
          description: Bytes a second to clients.
          format: int64
          type: integer
        delete:
          description: Requests a second.
          format: double
          type: number
        get:
          description: Requests a second.
          format: double
          type: number
        list:
          description: Requests a second.
          format: double
          type: number
        put:
          description: Requests a second.
          format: double
          type: number
        quotaBytes:
          description: Bytes that may be stored.
          format: int64
          type: integer
        quotaObjects:
          description: Objects that may be stored.
          format: int64
          type: integer
        requests:
          description: Requests a second of the kinds without a limit.
          format: double
          type: number
      type: object
    ListedPolicy:
      properties:
        account:
          description: Id of the account. Operator groups have none.
          type: string
        kind:
          enum:
            - bucket
            - user
            - key
            - group
            - role
            - trust
            - managed
          type: string
        minio:
          description: It counts as the translation of a policy of MinIO.
          type: boolean
        name:
          description: Of what has the policy. The policy's name or version may follow.
          type: string
        policy: {}
        warnings:
          description: Conditions that do not work as they are written.
          items:
            type: string
          type: array
      required:
        - kind
        - name
        - policy
      type: object
    Load:
      properties:
        bytesInPerSecond:
          description: From clients.
          format: double
          type: number
        bytesOutPerSecond:
          description: To clients.
          format: double
          type: number
        errorsPerSecond:
          description: Replies with a 5xx status.
          format: double
          type: number
        latency95Ms:
          description: 95 % of the replies began within this time. 0 without requests.
          format: double
          type: number
        memoryBytes:
          description: The resident memory of ostor's processes.
          format: int64
          type: integer
        processors:
          description: How many processors ostor keeps busy.
          format: double
          type: number
        requestsPerSecond:
          description: Without requests of the management API.
          format: double
          type: number
      required:
        - requestsPerSecond
        - errorsPerSecond
        - bytesInPerSecond
        - bytesOutPerSecond
        - latency95Ms
        - processors
        - memoryBytes
      type: object
    LockPage:
      properties:
        compliance:
          format: int64
          type: integer
        firstKey:
          description: The key of the first protected version.
          type: string
        governance:
          format: int64
          type: integer
        legalHolds:
          format: int64
          type: integer
        next:
          description: "If there are more: the value of after for the next page."
          type: string
        protected:
          description: Versions with a retention that has not ended, or a legal hold.
          format: int64
          type: integer
        searched:
          description: Versions and delete markers in this page.
          format: int64
          type: integer
        until:
          description: When the last retention ends.
          format: date-time
          type: string
      required:
        - searched
        - protected
        - governance
        - compliance
        - legalHolds
      type: object
    Maintenance:
      properties:
        host:
          description: Its id.
          type: string
        hostName:
          type: string
        until:
          description: Missing if no maintenance is announced.
          format: date-time
          type: string
      required:
        - host
      type: object
    NewAccount:
      additionalProperties: false
      properties:
        disabled:
          type: boolean
        keys:
          description: "Access keys from another system. Missing: a new one."
          items:
            $ref: "#/components/schemas/NewKey"
          type: array
        name:
          maxLength: 128
          minLength: 1
          type: string
        policy:
          description: Must allow each request, besides the policies of the user.
      required:
        - name
      type: object
    NewKey:
      additionalProperties: false
      properties:
        accessKey:
          description: "An access key from another system. Missing: a new one."
          type: string
        account:
          description: "The account that gets the key. Missing: the user gets it."
          type: string
        expires:
          description: "When the key stops working. Missing: never."
          format: date-time
          type: string
        secretKey:
          description: "Its secret key. Missing: a random one."
          type: string
      type: object
    NewTarget:
      additionalProperties: false
      properties:
        secret:
          description: Password or token. No reply contains it.
          type: string
        url:
          description: "Protocol and place: see the administrator's guide."
          type: string
        users:
          description: "Ids of the users whose buckets may use it. Missing: all users."
          items:
            type: string
          type: array
      required:
        - url
      type: object
    NewUser:
      additionalProperties: false
      properties:
        disabled:
          type: boolean
        email:
          description: Must be unique. It gets no mail.
          maxLength: 254
          minLength: 1
          type: string
        groups:
          items:
            type: string
          type: array
        keys:
          description: "Access keys from another system. Missing: a new one."
          items:
            $ref: "#/components/schemas/NewKey"
          type: array
        owner:
          description: "Id of a user: makes a member, who works in the buckets of that user."
          type: string
        policy:
          description: A policy without principals.
        roles:
          description: Makes an administrator.
          items:
            enum:
              - read-only
              - customers
            type: string
          type: array
        system:
          description: The user may use this API.
          type: boolean
      required:
        - email
      type: object
    Note:
      properties:
        advice:
          type: string
        host:
          description: Its name, if the note is about one host.
          type: string
        id:
          description: Of the check. docs/reference/status.md lists the ids.
          type: string
        what:
          type: string
      required:
        - id
        - what
      type: object
    Notice:
      properties:
        advice:
          type: string
        bytes:
          description: At least so much space can come back.
          format: int64
          type: integer
        kind:
          description: For scripts, such as abandoned-uploads.
          type: string
        what:
          type: string
      required:
        - kind
        - bytes
        - what
        - advice
      type: object
    Period:
      properties:
        gateway:
          type: string
        name:
          type: string
        over:
          description: Nothing is added any more.
          type: boolean
        seconds:
          format: int64
          type: integer
        start:
          format: date-time
          type: string
      required:
        - name
        - gateway
        - start
        - seconds
        - over
      type: object
    PeriodPage:
      properties:
        next:
          description: "If there are more: the value of after for the next page."
          type: string
        periods:
          items:
            $ref: "#/components/schemas/Period"
          type: array
      required:
        - periods
      type: object
    PeriodTraffic:
      properties:
        gateway:
          type: string
        items:
          items:
            $ref: "#/components/schemas/Traffic"
          type: array
        name:
          type: string
        over:
          description: Nothing is added any more.
          type: boolean
        seconds:
          format: int64
          type: integer
        start:
          format: date-time
          type: string
      required:
        - items
        - name
        - gateway
        - start
        - seconds
        - over
      type: object
    PolicyPage:
      properties:
        next:
          description: "If there are more: the value of after for the next page."
          type: string
        policies:
          items:
            $ref: "#/components/schemas/ListedPolicy"
          type: array
      required:
        - policies
      type: object
    Problem:
      properties:
        advice:
          type: string
        cause:
          description: A word that tells the causes of one check apart.
          type: string
        down:
          description: Clients can't use a part of their data now, or can't write.
          type: boolean
        host:
          description: Its name, if the problem is about one host.
          type: string
        id:
          description: Of the check. docs/reference/status.md lists the ids.
          type: string
        unknown:
          description: A part could not be asked, so clients may be affected.
          type: boolean
        what:
          type: string
      required:
        - what
        - advice
        - down
      type: object
    Put-groupRequest:
      additionalProperties: false
      properties:
        policy:
          description: A policy without principals.
      required:
        - policy
      type: object
    RepairedFile:
      properties:
        file:
          description: In the store's directory.
          type: string
        hostName:
          description: Where the object server ran.
          type: string
        last:
          description: Bucket and key of the last object.
          type: string
        objects:
          format: int64
          type: integer
        time:
          description: Of the last repair.
          format: date-time
          type: string
      required:
        - file
        - hostName
        - time
        - objects
      type: object
    Repairs:
      properties:
        files:
          description: The newest 100, the newest first.
          items:
            $ref: "#/components/schemas/RepairedFile"
          type: array
        repaired:
          description: Objects, in about the last 30 days.
          format: int64
          type: integer
        unrepairable:
          description: The newest 100, the newest first.
          items:
            $ref: "#/components/schemas/UnrepairableObject"
          type: array
      required:
        - repaired
        - files
        - unrepairable
      type: object
    ReplicationPage:
      properties:
        copied:
          description: Versions that gateways copy now.
          format: int64
          type: integer
        next:
          description: "If there are more: the value of after for the next page."
          type: string
        objects:
          description: Versions in this page.
          format: int64
          type: integer
      required:
        - objects
        - copied
      type: object
    ReplicationTarget:
      additionalProperties: false
      properties:
        accessKey:
          description: Key that may write to the bucket.
          type: string
        bucket:
          description: Name of the bucket on that server.
          type: string
        endpoint:
          description: URL of the server, such as https://s3.example.com.
          type: string
        secretKey:
          description: Its secret. No reply has it.
          type: string
      required:
        - bucket
        - endpoint
        - accessKey
        - secretKey
      type: object
    Repository:
      properties:
        count:
          description: Of all snapshots.
          format: int64
          type: integer
        damaged:
          description: A verification has found damage that is not healed.
          type: boolean
        hostName:
          description: Where that backup ran.
          type: string
        id:
          type: string
        location:
          description: A directory, or s3://BUCKET/PREFIX.
          type: string
        oldest:
          description: Time of the first snapshot.
          format: date-time
          type: string
        snapshots:
          description: The newest 100, the newest first.
          items:
            $ref: "#/components/schemas/Snapshot"
          type: array
        time:
          description: When it ended. Later changes of the repository's files are not known.
          format: date-time
          type: string
      required:
        - id
        - location
        - time
        - damaged
        - count
        - oldest
        - snapshots
      type: object
    RetryPage:
      properties:
        next:
          description: "If there are more: the value of after for the next page."
          type: string
        noRule:
          description: Versions that stay FAILED, because no enabled rule matches them.
          format: int64
          type: integer
        retried:
          description: Versions that are PENDING again, and that gateways copy now.
          format: int64
          type: integer
        searched:
          description: Versions in this page, with any status.
          format: int64
          type: integer
      required:
        - searched
        - retried
        - noRule
      type: object
    Rights:
      properties:
        actions:
          items:
            type: string
          type: array
      required:
        - actions
      type: object
    Service:
      properties:
        address:
          type: string
        host:
          description: Id of the host that runs it, or has run it last.
          type: string
        hostName:
          type: string
        id:
          type: string
        leaving:
          description: "It is being removed: its data moves to other services."
          type: boolean
        names:
          description: "Name servers: versions and delete markers, about a minute ago."
          format: int64
          type: integer
        restarts:
          description: Since the agent of its host runs it.
          format: int64
          minimum: 0
          type: integer
        state:
          description: As ostor ctl agent-status shows it.
          enum:
            - active
            - starting
            - failed
            - silent
            - moving
            - manual
            - stopped
          type: string
        type:
          enum:
            - name-server
            - object-server
            - gateway
          type: string
        uptime:
          description: Seconds since it began to serve.
          format: int64
          type: integer
        usedBytes:
          description: "Object servers: the size of all objects, about a minute ago."
          format: int64
          type: integer
      required:
        - id
        - type
        - state
      type: object
    Setting:
      properties:
        isSet:
          description: Somebody has chosen the value, even if it is the default.
          type: boolean
        maximum:
          format: int64
          type: integer
        meaning:
          type: string
        minimum:
          format: int64
          type: integer
        name:
          type: string
        value:
          format: int64
          type: integer
      required:
        - name
        - value
        - minimum
        - maximum
        - meaning
      type: object
    SettingList:
      properties:
        settings:
          items:
            $ref: "#/components/schemas/Setting"
          type: array
      required:
        - settings
      type: object
    SlotMove:
      properties:
        error:
          description: Why the last attempt failed. The server tries again.
          type: string
        from:
          type: string
        sent:
          description: Entries that the other name server has.
          format: int64
          type: integer
        slots:
          description: How many of the 4096 slots of the namespace move.
          format: int64
          type: integer
        to:
          type: string
      required:
        - from
        - to
        - slots
        - sent
      type: object
    Snapshot:
      properties:
        bytes:
          description: What the object servers held, about. Embedded objects do not count.
          format: int64
          type: integer
        lost:
          description: Entries whose contents the store could not read.
          format: int64
          type: integer
        time:
          format: date-time
          type: string
        writtenBytes:
          description: What it added to the repository.
          format: int64
          type: integer
      required:
        - time
        - bytes
        - writtenBytes
        - lost
      type: object
    Space:
      properties:
        currentBytes:
          description: Current versions of objects.
          format: int64
          type: integer
        holeBytes:
          description: Freed space that du and quotas still count, as on CephFS.
          format: int64
          type: integer
        moreWaiting:
          description: A part of overheadBytes may be waiting to be freed, too.
          type: boolean
        notes:
          description: Why figures are missing or not exact.
          items:
            type: string
          type: array
        notices:
          description: How to get space back. A notice is no problem.
          items:
            $ref: "#/components/schemas/Notice"
          type: array
        oldVersionBytes:
          description: Noncurrent versions.
          format: int64
          type: integer
        overheadBytes:
          description: Names, logs, reserves, padding and all other files.
          format: int64
          type: integer
        sharedBytes:
          description: What copies save by sharing blocks. Subtract it from the sum.
          format: int64
          type: integer
        totalBytes:
          description: All files of the store, as du shows them.
          format: int64
          type: integer
        trashBytes:
          description: Objects without a name. See ostor ctl trash.
          format: int64
          type: integer
        uploadBytes:
          description: Parts of unfinished uploads, and bodies that are arriving.
          format: int64
          type: integer
        waitingBytes:
          description: Deleted contents whose space will be freed or reused.
          format: int64
          type: integer
      type: object
    Target:
      properties:
        arn:
          description: Names the target in the TopicConfiguration of a bucket.
          type: string
        hasSecret:
          type: boolean
        name:
          type: string
        url:
          type: string
        users:
          description: "Ids of the users whose buckets may use it. Missing: all users."
          items:
            type: string
          type: array
      required:
        - name
        - arn
        - url
        - hasSecret
      type: object
    TargetList:
      properties:
        targets:
          items:
            $ref: "#/components/schemas/Target"
          type: array
      required:
        - targets
      type: object
    TraceAnswer:
      properties:
        cursor:
          description: Gets the next page of the logs. Missing after the last one.
          type: string
        gateways:
          description: That have answered.
          items:
            $ref: "#/components/schemas/TraceGateway"
          type: array
        load:
          $ref: "#/components/schemas/TraceLoad"
          description: Of a watch, since its last query.
        logs:
          description: The access logs that were searched for this page.
          items:
            $ref: "#/components/schemas/TraceLogReach"
          type: array
        omitted:
          description: Older ones that fit, but are beyond the limit or came too fast.
          format: int64
          type: integer
        operator:
          description: The caller sees the requests of all accounts.
          type: boolean
        requests:
          description: In the order in which they have ended.
          items:
            $ref: "#/components/schemas/TraceRequest"
          type: array
        silent:
          description: Whose requests are missing, each with the reason.
          items:
            type: string
          type: array
        unlogged:
          description: Whose access log is missing or incomplete, with the reason.
          items:
            type: string
          type: array
      required:
        - requests
        - gateways
      type: object
    TraceGateway:
      properties:
        name:
          description: Differs for each gateway, and after each start.
          type: string
        since:
          description: Since when it has had the watch, or else since when it runs.
          format: date-time
          type: string
      required:
        - name
        - since
      type: object
    TraceLoad:
      properties:
        durations:
          additionalProperties:
            format: int64
            type: integer
          description: Numbers of requests, by microseconds rounded up.
          type: object
        failed:
          description: A second.
          format: double
          type: number
        median:
          description: Half of the requests took at most so many nanoseconds.
          format: int64
          type: integer
        p95:
          description: 95 % of the requests took at most so many nanoseconds.
          format: int64
          type: integer
        received:
          description: Bytes a second.
          format: double
          type: number
        requests:
          description: A second.
          format: double
          type: number
        senders:
          additionalProperties:
            format: double
            type: number
          description: Requests a second, of at most 1000 for each gateway.
          type: object
        sent:
          description: Bytes a second.
          format: double
          type: number
      required:
        - requests
        - failed
        - received
        - sent
        - median
        - p95
      type: object
    TraceLogReach:
      properties:
        host:
          description: Only operators get it.
          type: string
        lost:
          description: Lines that could not be written, in the time of this page.
          format: int64
          type: integer
        name:
          description: Differs for each log.
          type: string
        since:
          description: It has no older requests. The last page of a search knows this best.
          format: date-time
          type: string
      required:
        - name
        - since
      type: object
    TraceQuery:
      additionalProperties: false
      properties:
        accessKey:
          description: Includes its temporary keys.
          maxLength: 512
          type: string
        atLeast:
          description: Nanoseconds of the duration.
          format: int64
          minimum: 0
          type: integer
        bucket:
          maxLength: 255
          type: string
        cursor:
          description: Of the last answer, to get the next page.
          maxLength: 16384
          type: string
        end:
          description: Only ends this watch, so that its place is free at once.
          type: boolean
        failed:
          type: boolean
        id:
          description: The header x-amz-request-id of a reply.
          maxLength: 64
          type: string
        keep:
          description: The next query of this watch gets these requests again.
          type: boolean
        lasting:
          description: Only requests with this field.
          type: boolean
        limit:
          description: Only the newest so many; 0 = 1000.
          format: int64
          maximum: 10000
          minimum: 0
          type: integer
        log:
          description: Also search the access logs. The limit then applies to each of them.
          type: boolean
        operation:
          description: Such as GetObject.
          maxLength: 64
          type: string
        prefix:
          maxLength: 1024
          type: string
        since:
          description: Only requests that have ended since then.
          format: date-time
          type: string
        statuses:
          description: "Any of these: 403, 5xx or AccessDenied."
          items:
            type: string
          maxItems: 16
          type: array
        user:
          description: Address, name, ACCOUNT/NAME, access key or id.
          maxLength: 512
          type: string
        watch:
          description: A random name. Gets all requests since its last query.
          maxLength: 64
          type: string
      type: object
    TraceRequest:
      properties:
        accessKey:
          description: Shortened if it is unknown, because it may be a secret.
          type: string
        account:
          description: E-mail address of the account.
          type: string
        accountId:
          type: string
        agent:
          description: Its header User-Agent.
          type: string
        bucket:
          type: string
        call:
          description: What it asked of IAM, STS or an API for management.
          type: string
        client:
          description: Address of the client.
          type: string
        code:
          description: Of the error, such as AccessDenied.
          type: string
        duration:
          description: Nanoseconds until the reply was complete.
          format: int64
          type: integer
        firstByte:
          description: Nanoseconds until the reply began.
          format: int64
          type: integer
        host:
          description: Where the gateway runs. Only operators get it.
          type: string
        id:
          description: The header x-amz-request-id of the reply.
          type: string
        key:
          description: For a listing, its prefix.
          type: string
        lasting:
          description: It has made a bucket, or given an object an ACL or a lock.
          type: boolean
        message:
          description: What the client was told.
          type: string
        method:
          type: string
        operation:
          description: Such as GetObject. None if it was refused before that was known.
          type: string
        parentKey:
          description: The access key from which a temporary key stems.
          type: string
        received:
          description: Bytes of the request's body.
          format: int64
          type: integer
        sent:
          description: Bytes of the reply's body.
          format: int64
          type: integer
        source:
          description: Of a copy, as BUCKET/KEY.
          type: string
        spent:
          $ref: "#/components/schemas/TraceSpent"
          description: Where the time went, in nanoseconds.
        status:
          description: 499 means that the client has left.
          format: int64
          type: integer
        time:
          description: When it arrived.
          format: date-time
          type: string
        user:
          description: Name of the user or role. Missing for the account's root user.
          type: string
        userId:
          description: For the root user, the same as accountId.
          type: string
        why:
          $ref: "#/components/schemas/Why"
      required:
        - id
        - time
        - duration
        - firstByte
        - method
        - operation
        - received
        - sent
        - status
        - spent
      type: object
    TraceSpent:
      properties:
        client:
          description: Waiting for the client, or the network to it.
          format: int64
          type: integer
        held:
          description: Waiting for a service that moves or pauses.
          format: int64
          type: integer
        heldFor:
          description: Which service it has waited for last.
          type: string
        kms:
          description: Waiting for the key management service.
          format: int64
          type: integer
        limit:
          description: Waiting for a limit of bandwidth.
          format: int64
          type: integer
        limitOf:
          description: Which limit it has waited for.
          type: string
        queue:
          description: Waiting for its turn in a busy gateway.
          format: int64
          type: integer
        storage:
          description: "The rest: the work of the servers and their file system."
          format: int64
          type: integer
      type: object
    Traffic:
      properties:
        bucket:
          description: Missing for requests without a bucket.
          type: string
        bucketCreated:
          description: Tells buckets with the same name apart.
          format: date-time
          type: string
        bytesIn:
          format: int64
          type: integer
        bytesOut:
          format: int64
          type: integer
        delete:
          format: int64
          type: integer
        get:
          format: int64
          type: integer
        list:
          format: int64
          type: integer
        other:
          format: int64
          type: integer
        put:
          format: int64
          type: integer
        user:
          description: "The sending account. Missing: anonymous."
          type: string
      required:
        - get
        - put
        - list
        - delete
        - other
        - bytesIn
        - bytesOut
      type: object
    Trust:
      additionalProperties: false
      properties:
        audience:
          description: Its tokens must be for this audience.
          type: string
        claims:
          additionalProperties:
            type: string
          description: Claims of a token by name. * stands for any text.
          type: object
        issuer:
          description: URL of an OpenID Connect provider.
          type: string
        user:
          description: Id of a user who may call AssumeRole.
          type: string
      type: object
    UnrepairableObject:
      properties:
        file:
          description: In the store's directory.
          type: string
        hostName:
          description: Where the object server ran.
          type: string
        name:
          description: Bucket and key.
          type: string
        reason:
          type: string
        time:
          description: Of the last attempt.
          format: date-time
          type: string
      required:
        - file
        - hostName
        - time
        - name
        - reason
      type: object
    Usage:
      properties:
        bytes:
          format: int64
          type: integer
        classes:
          additionalProperties:
            $ref: "#/components/schemas/ClassUsage"
          description: By storage class.
          type: object
        deleteMarkers:
          format: int64
          type: integer
        lastHour:
          $ref: "#/components/schemas/HourUsage"
        objects:
          description: Current versions, without delete markers.
          format: int64
          type: integer
        oldBytes:
          format: int64
          type: integer
        oldVersions:
          format: int64
          type: integer
        totalBytes:
          description: Bytes of all versions and unfinished uploads.
          format: int64
          type: integer
        uploadBytes:
          format: int64
          type: integer
        uploads:
          description: Unfinished multipart uploads.
          format: int64
          type: integer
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
      type: object
    UsageHistory:
      properties:
        points:
          items:
            $ref: "#/components/schemas/UsagePoint"
          type: array
        step:
          description: The time between two points.
          enum:
            - hour
            - day
          type: string
        until:
          description: What happened later is not recorded yet.
          format: date-time
          type: string
      required:
        - step
        - points
      type: object
    UsagePoint:
      properties:
        bytes:
          description: At its end, as totalBytes of the usage of a bucket.
          format: int64
          type: integer
        bytesIn:
          format: int64
          type: integer
        bytesOut:
          format: int64
          type: integer
        objects:
          description: The same for the current versions of objects.
          format: int64
          type: integer
        requests:
          format: int64
          type: integer
        storageTotalBytes:
          description: The same for its size.
          format: int64
          type: integer
        storageUsedBytes:
          description: Of the file system. Only for the whole volume.
          format: int64
          type: integer
        time:
          description: When the hour or the day (UTC) begins.
          format: date-time
          type: string
      required:
        - time
        - bytes
        - objects
        - requests
        - bytesIn
        - bytesOut
      type: object
    UsageSummary:
      properties:
        accounts:
          description: The 20 largest owners of buckets, or all. The largest comes first.
          items:
            $ref: "#/components/schemas/Consumer"
          type: array
        buckets:
          description: The 20 largest buckets. The largest comes first.
          items:
            $ref: "#/components/schemas/Consumer"
          type: array
        counted:
          format: date-time
          type: string
        incomplete:
          description: A name server cannot say what some buckets use. They count as empty.
          type: boolean
        recorded:
          description: The figures are from the daily count of a store with many buckets.
          type: boolean
        total:
          $ref: "#/components/schemas/Consumer"
      required:
        - counted
        - recorded
        - incomplete
        - total
        - accounts
        - buckets
      type: object
    User:
      properties:
        accounts:
          description: Further holders of keys, which can do the same as the user.
          items:
            $ref: "#/components/schemas/Account"
          type: array
        created:
          format: date-time
          type: string
        disabled:
          description: All requests of the user are refused.
          type: boolean
        email:
          type: string
        groups:
          items:
            type: string
          type: array
        id:
          description: 16 hexadecimal digits
          type: string
        keys:
          items:
            $ref: "#/components/schemas/Key"
          type: array
        limits:
          $ref: "#/components/schemas/Limits"
        owner:
          description: "Of a member: id of the user in whose buckets they work."
          type: string
        policy:
          description: The user's own policy, in the language of bucket policies.
        roles:
          description: The user may use this API only as far as these roles allow.
          items:
            type: string
          type: array
        system:
          description: The user may use this API.
          type: boolean
        trusts:
          description: Who may get temporary keys of this user.
          items:
            $ref: "#/components/schemas/Trust"
          type: array
      required:
        - id
        - email
        - disabled
        - system
        - created
        - keys
        - accounts
        - limits
        - groups
        - trusts
      type: object
    UserAccess:
      properties:
        arn:
          type: string
        disabledBy:
          enum:
            - operator
            - account
          type: string
        groups:
          description: The groups that a user is in, or all groups of an account.
          items:
            $ref: "#/components/schemas/AccountGroup"
          type: array
        identityProviders:
          description: "Of an account: their URLs."
          items:
            type: string
          type: array
        limits:
          $ref: "#/components/schemas/Limits"
          description: Its own, without the defaults.
        managedPolicies:
          description: "Of an account: the names of its policies."
          items:
            type: string
          type: array
        ownKeys:
          description: The user may manage their own application keys.
          type: boolean
        policies:
          items:
            $ref: "#/components/schemas/HeldPolicy"
          type: array
        sessionSeconds:
          description: The longest session of a role.
          format: int64
          type: integer
        singleSignOn:
          description: Each sign-in replaces groups and attached policies.
          type: boolean
        tags:
          additionalProperties:
            type: string
          type: object
        trusts:
          description: Whom the operator lets get temporary keys of this user.
          items:
            $ref: "#/components/schemas/Trust"
          type: array
      required:
        - arn
        - policies
        - groups
        - trusts
        - limits
      type: object
    UserChange:
      additionalProperties: false
      properties:
        disabled:
          type: boolean
        groups:
          description: All groups of the user.
          items:
            type: string
          type: array
        limits:
          additionalProperties:
            format: double
            type:
              - number
              - "null"
          description: New limits by name. null brings the default back.
          type: object
        policy:
          description: A policy without principals. null removes it.
        roles:
          description: All roles as an administrator.
          items:
            enum:
              - read-only
              - customers
            type: string
          type: array
        trusts:
          description: All who may get temporary keys of this user.
          items:
            $ref: "#/components/schemas/Trust"
          type: array
      type: object
    UserPage:
      properties:
        next:
          description: "If there are more: the value of after for the next page."
          type: string
        users:
          items:
            $ref: "#/components/schemas/User"
          type: array
      required:
        - users
      type: object
    UserUsage:
      properties:
        buckets:
          format: int64
          type: integer
        bytes:
          format: int64
          type: integer
        classes:
          additionalProperties:
            $ref: "#/components/schemas/ClassUsage"
          description: By storage class.
          type: object
        deleteMarkers:
          format: int64
          type: integer
        lastHour:
          $ref: "#/components/schemas/HourUsage"
        objects:
          description: Current versions, without delete markers.
          format: int64
          type: integer
        oldBytes:
          format: int64
          type: integer
        oldVersions:
          format: int64
          type: integer
        totalBytes:
          description: Bytes of all versions and unfinished uploads.
          format: int64
          type: integer
        uploadBytes:
          format: int64
          type: integer
        uploads:
          description: Unfinished multipart uploads.
          format: int64
          type: integer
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
      type: object
    Who:
      properties:
        account:
          description: E-mail address of the account.
          type: string
        accountId:
          description: For an account, the same as id.
          type: string
        deleted:
          description: When the account was deleted. Its history of usage stays.
          format: date-time
          type: string
        id:
          type: string
        role:
          type: boolean
        user:
          description: Name of the user or role. Missing for an account.
          type: string
      required:
        - id
        - accountId
        - account
      type: object
    WhoList:
      properties:
        names:
          description: Without the ids that do not exist.
          items:
            $ref: "#/components/schemas/Who"
          type: array
      required:
        - names
      type: object
    Why:
      properties:
        action:
          description: As policies name it, such as s3:GetObject.
          type: string
        reason:
          type: string
        resource:
          type: string
      type: object
    Work:
      properties:
        damagedObjects:
          description: Found by the last scrubs. See docs/recovery.md.
          format: int64
          type: integer
        eventsWaiting:
          description: Changes that targets of event notifications must still hear of.
          format: int64
          type: integer
        garbageObjects:
          description: Objects that must still be deleted. Each name server counts up to 10,000. Like all numbers here, it is about a minute old, and lacks servers that did not answer.
          format: int64
          type: integer
        lifecycleExpired:
          description: Versions, delete markers and uploads that lifecycle rules have ended since the name servers have started.
          format: int64
          type: integer
        lifecycleTransitioned:
          description: Versions moved to other storage classes, since then.
          format: int64
          type: integer
        removals:
          description: Ids of services that are being removed.
          items:
            type: string
          type: array
        replicationsWaiting:
          description: Changes that other buckets must still get.
          format: int64
          type: integer
        scrubbedBytes:
          description: Verified by scrubs since then.
          format: int64
          type: integer
        scrubs:
          description: Finished scrubs of object servers, since these have started.
          format: int64
          type: integer
        slotMoves:
          description: Names that move between name servers.
          items:
            $ref: "#/components/schemas/SlotMove"
          type: array
        trashedBytes:
          description: Objects without a name, which will be deleted. See ostor ctl trash.
          format: int64
          type: integer
        unconfirmedServers:
          description: Name servers that free no bytes until an administrator runs ostor ctl confirm-names.
          format: int64
          type: integer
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
      type: object
  securitySchemes:
    sigv4:
      description: AWS signature version 4 for the service s3, with the keys of an administrator
      in: header
      name: Authorization
      type: apiKey
      x-amazon-apigateway-authtype: awsSigv4
info:
  description: Manages users, buckets, limits and settings of a volume. Requests are signed like S3 requests, with signature version 4 and the keys of an administrator. Limits, expires, from and to may also be strings as for the commands, such as 10GB, 30d or 2026-12-31.
  license:
    identifier: Apache-2.0
    name: Apache 2.0
  title: ostor management API
  version: 0.6.0-dev
openapi: 3.1.0
paths:
  /accounts:
    get:
      description: It needs the action admin:ListAccounts.
      operationId: list-accounts
      parameters:
        - description: A part of the address, in any letter case.
          explode: false
          in: query
          name: find
          schema:
            description: A part of the address, in any letter case.
            maxLength: 254
            type: string
        - description: Also the users and roles in accounts.
          explode: false
          in: query
          name: users
          schema:
            description: Also the users and roles in accounts.
            type: boolean
        - description: The value of next in the page before.
          explode: false
          in: query
          name: after
          schema:
            description: The value of next in the page before.
            maxLength: 762
            type: string
        - explode: false
          in: query
          name: limit
          schema:
            default: 100
            format: int64
            maximum: 1000
            minimum: 1
            type: integer
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/UserPage"
          description: OK
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: List the root users of accounts by address. A page can be empty although there are more.
  /apply:
    post:
      description: Depending on the request, it needs one or more of admin:CreateAccount, admin:CreateBucket, admin:CreateKey, admin:ManageIdentities, admin:SetLimits.
      operationId: apply
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/DeclaredRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/DeclaredReport"
          description: OK
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Make an account agree with a list of buckets, users, policies and keys. Send a dry run first.
  /audit:
    get:
      description: It needs the action admin:GetAuditLog.
      operationId: list-audit
      parameters:
        - description: Only entries since this time, such as 2026-12-31T08:00:00Z.
          explode: false
          in: query
          name: from
          schema:
            description: Only entries since this time, such as 2026-12-31T08:00:00Z.
            format: date-time
            type: string
        - description: Only entries before this time.
          explode: false
          in: query
          name: to
          schema:
            description: Only entries before this time.
            format: date-time
            type: string
        - description: Only requests of the user with this id.
          explode: false
          in: query
          name: user
          schema:
            description: Only requests of the user with this id.
            type: string
        - description: Only requests signed with this access key, or with its temporary keys.
          explode: false
          in: query
          name: key
          schema:
            description: Only requests signed with this access key, or with its temporary keys.
            type: string
        - description: Only entries with this action.
          explode: false
          in: query
          name: action
          schema:
            description: Only entries with this action.
            type: string
        - description: Only entries with this text, in any field. Case does not matter.
          explode: false
          in: query
          name: text
          schema:
            description: Only entries with this text, in any field. Case does not matter.
            type: string
        - description: The value of next in the page before. Repeat the other parameters.
          explode: false
          in: query
          name: after
          schema:
            description: The value of next in the page before. Repeat the other parameters.
            type: string
        - explode: false
          in: query
          name: limit
          schema:
            default: 100
            format: int64
            maximum: 1000
            minimum: 1
            type: integer
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/AuditPage"
          description: OK
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: The audit log, the newest entry first. ostor audit verifies it.
  /backups:
    get:
      description: It needs the action admin:ListBackups.
      operationId: list-backups
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/BackupList"
          description: OK
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Repositories of backups, and their newest snapshots
  /buckets:
    get:
      description: It needs the action admin:ListBuckets.
      operationId: list-buckets
      parameters:
        - description: Only buckets of this user.
          explode: false
          in: query
          name: owner
          schema:
            description: Only buckets of this user.
            type: string
        - description: Only buckets whose names begin with it.
          explode: false
          in: query
          name: prefix
          schema:
            description: Only buckets whose names begin with it.
            type: string
        - description: "Name of a bucket: only later ones are listed."
          explode: false
          in: query
          name: after
          schema:
            description: "Name of a bucket: only later ones are listed."
            type: string
        - explode: false
          in: query
          name: limit
          schema:
            default: 100
            format: int64
            maximum: 1000
            minimum: 1
            type: integer
        - description: Count all buckets. This takes longer when there are many.
          explode: false
          in: query
          name: total
          schema:
            description: Count all buckets. This takes longer when there are many.
            type: boolean
        - description: A part of the name. With it, a page can be empty although there are more.
          explode: false
          in: query
          name: find
          schema:
            description: A part of the name. With it, a page can be empty although there are more.
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/BucketPage"
          description: OK
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: List buckets of all users
  /buckets/{bucket}:
    delete:
      description: It needs the action admin:DeleteBucket.
      operationId: delete-bucket
      parameters:
        - in: path
          name: bucket
          required: true
          schema:
            type: string
        - description: "ETag of what you read. If it is outdated, nothing changes: status 412."
          in: header
          name: If-Match
          schema:
            description: "ETag of what you read. If it is outdated, nothing changes: status 412."
            type: string
        - description: Delete objects even if object lock protects them.
          explode: false
          in: query
          name: locked
          schema:
            description: Delete objects even if object lock protects them.
            type: boolean
        - description: "Delete the bucket only if it has no objects. Otherwise: status 409."
          explode: false
          in: query
          name: empty
          schema:
            description: "Delete the bucket only if it has no objects. Otherwise: status 409."
            type: boolean
      responses:
        "204":
          description: No Content
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Delete a bucket with all objects, versions and uploads
    get:
      description: It needs the action admin:GetBucket.
      operationId: get-bucket
      parameters:
        - in: path
          name: bucket
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Bucket"
          description: OK
          headers:
            ETag:
              schema:
                type: string
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Get a bucket
    patch:
      description: Depending on the request, it needs one or more of admin:SetBucketOwner, admin:SetLimits.
      operationId: change-bucket
      parameters:
        - in: path
          name: bucket
          required: true
          schema:
            type: string
        - description: "ETag of what you read. If it is outdated, nothing changes: status 412."
          in: header
          name: If-Match
          schema:
            description: "ETag of what you read. If it is outdated, nothing changes: status 412."
            type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/BucketChange"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Bucket"
          description: OK
          headers:
            ETag:
              schema:
                type: string
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Change owner or limits of a bucket
  /buckets/{bucket}/access:
    get:
      description: It needs the action admin:ListPolicies.
      operationId: get-bucket-access
      parameters:
        - in: path
          name: bucket
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/BucketAccess"
          description: OK
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Get the policy of a bucket, and its other settings that matter for access
  /buckets/{bucket}/failed-copies:
    get:
      description: It needs the action admin:GetBucket.
      operationId: list-failed-copies
      parameters:
        - in: path
          name: bucket
          required: true
          schema:
            type: string
        - description: Only keys that begin with this text.
          explode: false
          in: query
          name: prefix
          schema:
            description: Only keys that begin with this text.
            type: string
        - description: Also versions that are PENDING.
          explode: false
          in: query
          name: pending
          schema:
            description: Also versions that are PENDING.
            type: boolean
        - description: The value of next in the page before. Repeat the other parameters.
          explode: false
          in: query
          name: after
          schema:
            description: The value of next in the page before. Repeat the other parameters.
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/FailedCopyPage"
          description: OK
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: List the versions whose replication has failed
  /buckets/{bucket}/failed-copies/retry:
    post:
      description: It needs the action admin:ManageReplication.
      operationId: retry-failed-copies
      parameters:
        - in: path
          name: bucket
          required: true
          schema:
            type: string
        - description: Only keys that begin with this text.
          explode: false
          in: query
          name: prefix
          schema:
            description: Only keys that begin with this text.
            type: string
        - description: Also versions that are PENDING.
          explode: false
          in: query
          name: pending
          schema:
            description: Also versions that are PENDING.
            type: boolean
        - description: The value of next in the page before. Repeat the other parameters.
          explode: false
          in: query
          name: after
          schema:
            description: The value of next in the page before. Repeat the other parameters.
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/RetryPage"
          description: OK
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Replicate the failed versions of a page again
  /buckets/{bucket}/locks:
    get:
      description: It needs the action admin:GetBucket.
      operationId: list-locks
      parameters:
        - in: path
          name: bucket
          required: true
          schema:
            type: string
        - description: The value of next in the page before.
          explode: false
          in: query
          name: after
          schema:
            description: The value of next in the page before.
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/LockPage"
          description: OK
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Count the versions in a page that object lock protects
  /buckets/{bucket}/replicate:
    post:
      description: It needs the action admin:ManageReplication.
      operationId: replicate-bucket
      parameters:
        - in: path
          name: bucket
          required: true
          schema:
            type: string
        - description: "Key of an object: the page begins after it."
          explode: false
          in: query
          name: after
          schema:
            description: "Key of an object: the page begins after it."
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ReplicationPage"
          description: OK
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Replicate a page of objects that have no copies
  /buckets/{bucket}/replication-target:
    put:
      description: It needs the action admin:ManageReplication.
      operationId: set-replication-target
      parameters:
        - in: path
          name: bucket
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/ReplicationTarget"
        required: true
      responses:
        "204":
          description: No Content
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Store how to access a destination of replication on another server
  /buckets/{bucket}/versions:
    delete:
      description: It needs the action admin:DeleteBucket.
      operationId: delete-versions
      parameters:
        - in: path
          name: bucket
          required: true
          schema:
            type: string
        - description: The value of next in the page before.
          explode: false
          in: query
          name: after
          schema:
            description: The value of next in the page before.
            type: string
        - description: "ETag of what you read. If it is outdated, nothing changes: status 412."
          in: header
          name: If-Match
          schema:
            description: "ETag of what you read. If it is outdated, nothing changes: status 412."
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/DeletedPage"
          description: OK
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Delete a page of versions for good, except those that object lock protects
  /cluster:
    get:
      description: It needs the action admin:GetCluster.
      operationId: get-cluster
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Cluster"
          description: OK
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Hosts, services, free space, background work, and what is wrong
  /config:
    get:
      description: It needs the action admin:GetSettings.
      operationId: get-config
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Config"
          description: OK
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: All settings of the cluster, with those that it makes for its hosts
    patch:
      description: It needs the action admin:SetSettings.
      operationId: change-config
      requestBody:
        content:
          application/json:
            schema:
              additionalProperties:
                type:
                  - string
                  - "null"
              description: New values by name. null unsets one. Others stay as they are.
              type: object
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Config"
          description: OK
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Set or unset these settings
  /defaults:
    get:
      description: It needs the action admin:GetDefaultLimits.
      operationId: get-defaults
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Defaults"
          description: OK
          headers:
            ETag:
              schema:
                type: string
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Limits of users and buckets without their own
    patch:
      description: It needs the action admin:SetDefaultLimits.
      operationId: change-defaults
      parameters:
        - description: "ETag of what you read. If it is outdated, nothing changes: status 412."
          in: header
          name: If-Match
          schema:
            description: "ETag of what you read. If it is outdated, nothing changes: status 412."
            type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/DefaultsChange"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Defaults"
          description: OK
          headers:
            ETag:
              schema:
                type: string
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Change these limits
  /explain:
    get:
      description: It needs the action admin:ListPolicies.
      operationId: explain
      parameters:
        - description: Id of a user, or anonymous.
          explode: false
          in: query
          name: user
          required: true
          schema:
            description: Id of a user, or anonymous.
            type: string
        - description: As in policies, s3:GetObject, or an operation.
          explode: false
          in: query
          name: action
          required: true
          schema:
            description: As in policies, s3:GetObject, or an operation.
            type: string
        - description: A bucket, or BUCKET/KEY, also after s3://.
          explode: false
          in: query
          name: resource
          schema:
            description: A bucket, or BUCKET/KEY, also after s3://.
            type: string
        - description: An access key of the user, whose state and policy count too.
          explode: false
          in: query
          name: key
          schema:
            description: An access key of the user, whose state and policy count too.
            type: string
        - description: A condition key, such as aws:SourceIp=192.0.2.1.
          explode: true
          in: query
          name: condition
          schema:
            description: A condition key, such as aws:SourceIp=192.0.2.1.
            items:
              type: string
            type:
              - array
              - "null"
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Explanation"
          description: OK
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Say who may do what, and why
  /groups:
    get:
      description: It needs the action admin:ListPolicies.
      operationId: list-groups
      parameters:
        - description: "Name of a group: only later ones are listed."
          explode: false
          in: query
          name: after
          schema:
            description: "Name of a group: only later ones are listed."
            type: string
        - explode: false
          in: query
          name: limit
          schema:
            default: 100
            format: int64
            maximum: 1000
            minimum: 1
            type: integer
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/GroupPage"
          description: OK
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: List groups of users
  /groups/{group}:
    delete:
      description: It needs the action admin:ManageOperatorGroups.
      operationId: delete-group
      parameters:
        - in: path
          name: group
          required: true
          schema:
            type: string
      responses:
        "204":
          description: No Content
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Delete a group without users
    get:
      description: It needs the action admin:ListPolicies.
      operationId: get-group
      parameters:
        - in: path
          name: group
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Group"
          description: OK
          headers:
            ETag:
              schema:
                type: string
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Get a group
    put:
      description: It needs the action admin:ManageOperatorGroups.
      operationId: put-group
      parameters:
        - in: path
          name: group
          required: true
          schema:
            type: string
        - description: "ETag of what you read. If it is outdated, nothing changes: status 412."
          in: header
          name: If-Match
          schema:
            description: "ETag of what you read. If it is outdated, nothing changes: status 412."
            type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/Put-groupRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Group"
          description: OK
          headers:
            ETag:
              schema:
                type: string
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Make a group, or change its policy
  /hosts/{host}/maintenance:
    delete:
      description: It needs the action admin:SetSettings.
      operationId: end-maintenance
      parameters:
        - description: Name or id of the host.
          in: path
          name: host
          required: true
          schema:
            description: Name or id of the host.
            type: string
      responses:
        "204":
          description: No Content
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: End the maintenance of a host, if it has one
    put:
      description: It needs the action admin:SetSettings.
      operationId: announce-maintenance
      parameters:
        - description: Name or id of the host.
          in: path
          name: host
          required: true
          schema:
            description: Name or id of the host.
            type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/Announce-maintenanceRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Maintenance"
          description: OK
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Announce work on a host. Its problems become notes, unless clients are affected.
  /info:
    get:
      description: Every administrator may send it.
      operationId: get-info
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Info"
          description: OK
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: What answers here
  /jobs:
    get:
      description: It needs the action admin:GetCluster.
      operationId: list-jobs
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/JobList"
          description: OK
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Background jobs of all processes
  /key-uses:
    get:
      description: It needs the action admin:ListAccounts.
      operationId: list-key-uses
      parameters:
        - description: The value of next in the page before.
          explode: false
          in: query
          name: after
          schema:
            description: The value of next in the page before.
            maxLength: 128
            type: string
        - explode: false
          in: query
          name: limit
          schema:
            default: 100
            format: int64
            maximum: 1000
            minimum: 1
            type: integer
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/KeyUsePage"
          description: OK
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: List when access keys were last used
  /keys/{key}/history:
    get:
      description: It needs the action admin:GetAuditLog.
      operationId: get-key-history
      parameters:
        - in: path
          name: key
          required: true
          schema:
            maxLength: 128
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/KeyHistory"
          description: OK
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Say who has made and deleted an access key. It reads the whole audit log.
  /keys/{key}/leftovers:
    get:
      description: It needs the action admin:GetAuditLog.
      operationId: list-leftovers
      parameters:
        - in: path
          name: key
          required: true
          schema:
            maxLength: 128
            type: string
        - description: Only what the key has done since this time.
          explode: false
          in: query
          name: from
          schema:
            description: Only what the key has done since this time.
            format: date-time
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Leftovers"
          description: OK
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: List what an access key has left behind. It searches the audit log and all access logs.
  /load:
    get:
      description: It needs the action admin:GetCluster.
      operationId: get-load
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ClusterLoad"
          description: OK
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Requests, traffic, processors and memory of each host
  /names:
    get:
      description: It needs the action admin:ListAccounts.
      operationId: list-names
      parameters:
        - description: Their ids.
          explode: false
          in: query
          name: ids
          required: true
          schema:
            description: Their ids.
            items:
              type: string
            maxItems: 100
            type:
              - array
              - "null"
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/WhoList"
          description: OK
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Get the names of accounts and users
  /policies:
    get:
      description: It needs the action admin:ListPolicies.
      operationId: list-policies
      parameters:
        - description: The value of next in the page before.
          explode: false
          in: query
          name: after
          schema:
            description: The value of next in the page before.
            type: string
        - description: Users or buckets to look at.
          explode: false
          in: query
          name: limit
          schema:
            default: 100
            description: Users or buckets to look at.
            format: int64
            maximum: 1000
            minimum: 1
            type: integer
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/PolicyPage"
          description: OK
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: List the policies of all users and buckets
  /requests:
    post:
      description: It needs the action admin:ServerTrace.
      operationId: trace-requests
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/TraceQuery"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/TraceAnswer"
          description: OK
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "429":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Too Many Requests
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Failed and slow requests, the access logs, or all while you watch. Customers see only their own
  /rights:
    get:
      description: Every administrator may send it.
      operationId: list-rights
      parameters:
        - description: Only what you may do to the account or user with this id.
          explode: false
          in: query
          name: user
          schema:
            description: Only what you may do to the account or user with this id.
            type: string
        - description: Only what you may do to this bucket.
          explode: false
          in: query
          name: bucket
          schema:
            description: Only what you may do to this bucket.
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Rights"
          description: OK
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: List the actions that you may do
  /settings:
    get:
      description: It needs the action admin:GetSettings.
      operationId: list-settings
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/SettingList"
          description: OK
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Settings of the cluster
    patch:
      description: It needs the action admin:SetSettings.
      operationId: change-settings
      requestBody:
        content:
          application/json:
            schema:
              additionalProperties:
                format: int64
                type: integer
              description: New values by name. Other settings stay as they are.
              type: object
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/SettingList"
          description: OK
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Change settings. Gateways adopt them within 5 seconds.
  /targets:
    get:
      description: It needs the action admin:ListEventTargets.
      operationId: list-targets
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/TargetList"
          description: OK
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: List the targets for events of buckets
  /targets/{target}:
    delete:
      description: It needs the action admin:ManageEventTargets.
      operationId: delete-target
      parameters:
        - in: path
          name: target
          required: true
          schema:
            type: string
      responses:
        "204":
          description: No Content
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Remove a target. Events for it are dropped.
    put:
      description: It needs the action admin:ManageEventTargets.
      operationId: put-target
      parameters:
        - in: path
          name: target
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/NewTarget"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Target"
          description: OK
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Define a target, or replace it
  /targets/{target}/test:
    post:
      description: It needs the action admin:ManageEventTargets.
      operationId: test-target
      parameters:
        - in: path
          name: target
          required: true
          schema:
            type: string
      responses:
        "204":
          description: No Content
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Send a test event to a target
  /traffic:
    get:
      description: It needs the action admin:GetUsage.
      operationId: list-traffic
      parameters:
        - description: "Name of a period: only later ones are listed."
          explode: false
          in: query
          name: after
          schema:
            description: "Name of a period: only later ones are listed."
            type: string
        - explode: false
          in: query
          name: limit
          schema:
            default: 100
            format: int64
            maximum: 10000
            minimum: 1
            type: integer
        - description: Leave out periods that still grow.
          explode: false
          in: query
          name: over
          schema:
            description: Leave out periods that still grow.
            type: boolean
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/PeriodPage"
          description: OK
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: List the periods for which requests and bytes were counted
  /traffic/{name}:
    delete:
      description: It needs the action admin:DeleteTraffic.
      operationId: delete-traffic
      parameters:
        - in: path
          name: name
          required: true
          schema:
            type: string
      responses:
        "204":
          description: No Content
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Delete the counts of a period
    get:
      description: It needs the action admin:GetUsage.
      operationId: get-traffic
      parameters:
        - in: path
          name: name
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/PeriodTraffic"
          description: OK
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Requests and bytes by bucket and user in a period. The present period grows every 5 seconds.
  /usage-history:
    get:
      description: It needs the action admin:GetUsage.
      operationId: get-usage-history
      parameters:
        - description: "Id of a user: every bucket they owned, and their requests without one."
          explode: false
          in: query
          name: user
          schema:
            description: "Id of a user: every bucket they owned, and their requests without one."
            type: string
        - description: "Name of a bucket. Without user and bucket: the whole volume."
          explode: false
          in: query
          name: bucket
          schema:
            description: "Name of a bucket. Without user and bucket: the whole volume."
            type: string
        - description: Such as 2026-12-31T00:00:00Z. The default is 30 days before to.
          explode: false
          in: query
          name: from
          schema:
            description: Such as 2026-12-31T00:00:00Z. The default is 30 days before to.
            format: date-time
            type: string
        - description: The default is now.
          explode: false
          in: query
          name: to
          schema:
            description: The default is now.
            format: date-time
            type: string
        - description: "csv is the same as the header Accept: text/csv."
          explode: false
          in: query
          name: format
          schema:
            description: "csv is the same as the header Accept: text/csv."
            enum:
              - json
              - csv
            type: string
        - in: header
          name: Accept
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/UsageHistory"
            text/csv:
              schema:
                type: string
          description: OK
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: "Stored bytes, objects, requests and traffic over time: by hour for up to 7 days, otherwise by day"
  /usage-summary:
    get:
      description: It needs the action admin:GetUsage.
      operationId: get-usage-summary
      parameters:
        - description: Count now, also if there are more than 10,000 buckets.
          explode: false
          in: query
          name: fresh
          schema:
            description: Count now, also if there are more than 10,000 buckets.
            type: boolean
        - description: List all accounts that have buckets. This implies fresh.
          explode: false
          in: query
          name: all
          schema:
            description: List all accounts that have buckets. This implies fresh.
            type: boolean
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/UsageSummary"
          description: OK
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: What all buckets use together, and the largest accounts and buckets
  /users:
    get:
      description: It needs the action admin:ListAccounts.
      operationId: list-users
      parameters:
        - description: "Id of a user: only later ones are listed."
          explode: false
          in: query
          name: after
          schema:
            description: "Id of a user: only later ones are listed."
            type: string
        - explode: false
          in: query
          name: limit
          schema:
            default: 100
            format: int64
            maximum: 1000
            minimum: 1
            type: integer
        - description: Only the user with this address. Upper and lower case are the same.
          explode: false
          in: query
          name: email
          schema:
            description: Only the user with this address. Upper and lower case are the same.
            type: string
        - description: Only users in this group.
          explode: false
          in: query
          name: group
          schema:
            description: Only users in this group.
            type: string
        - description: Only the users of this account.
          explode: false
          in: query
          name: owner
          schema:
            description: Only the users of this account.
            type: string
        - description: Only the user who has this access key.
          explode: false
          in: query
          name: key
          schema:
            description: Only the user who has this access key.
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/UserPage"
          description: OK
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: List users
    post:
      description: Depending on the request, it needs one or more of admin:CreateAccount, admin:ManageIdentities.
      operationId: create-user
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/NewUser"
        required: true
      responses:
        "201":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/User"
          description: Created
          headers:
            ETag:
              schema:
                type: string
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Create a user with a key
  /users/{user}:
    delete:
      description: It needs the action admin:DeleteAccount.
      operationId: delete-user
      parameters:
        - description: "Id of the user: 16 hexadecimal digits."
          in: path
          name: user
          required: true
          schema:
            description: "Id of the user: 16 hexadecimal digits."
            type: string
      responses:
        "204":
          description: No Content
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Delete a user, or an account without buckets and users. It takes some seconds.
    get:
      description: It needs the action admin:GetAccount.
      operationId: get-user
      parameters:
        - description: "Id of the user: 16 hexadecimal digits."
          in: path
          name: user
          required: true
          schema:
            description: "Id of the user: 16 hexadecimal digits."
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/User"
          description: OK
          headers:
            ETag:
              schema:
                type: string
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Get a user
    patch:
      description: Depending on the request, it needs one or more of admin:SetAccountState, admin:SetLimits, admin:PutAccountPolicy, admin:ManageIdentities, admin:ManageAdministrators.
      operationId: change-user
      parameters:
        - description: "Id of the user: 16 hexadecimal digits."
          in: path
          name: user
          required: true
          schema:
            description: "Id of the user: 16 hexadecimal digits."
            type: string
        - description: "ETag of what you read. If it is outdated, nothing changes: status 412."
          in: header
          name: If-Match
          schema:
            description: "ETag of what you read. If it is outdated, nothing changes: status 412."
            type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/UserChange"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/User"
          description: OK
          headers:
            ETag:
              schema:
                type: string
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Change a user
  /users/{user}/access:
    get:
      description: It needs the action admin:ListPolicies.
      operationId: get-user-access
      parameters:
        - description: "Id of the user: 16 hexadecimal digits."
          in: path
          name: user
          required: true
          schema:
            description: "Id of the user: 16 hexadecimal digits."
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/UserAccess"
          description: OK
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Get the policies, groups and trusts of an account, a user or a role
  /users/{user}/accounts:
    post:
      description: It needs the action admin:CreateKey.
      operationId: create-account
      parameters:
        - description: "Id of the user: 16 hexadecimal digits."
          in: path
          name: user
          required: true
          schema:
            description: "Id of the user: 16 hexadecimal digits."
            type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/NewAccount"
        required: true
      responses:
        "201":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Account"
          description: Created
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Add an account with a key
  /users/{user}/accounts/{account}:
    delete:
      description: It needs the action admin:RevokeKey.
      operationId: delete-account
      parameters:
        - description: "Id of the user: 16 hexadecimal digits."
          in: path
          name: user
          required: true
          schema:
            description: "Id of the user: 16 hexadecimal digits."
            type: string
        - in: path
          name: account
          required: true
          schema:
            type: string
      responses:
        "204":
          description: No Content
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Delete an account with its keys
    get:
      description: It needs the action admin:GetAccount.
      operationId: get-account
      parameters:
        - description: "Id of the user: 16 hexadecimal digits."
          in: path
          name: user
          required: true
          schema:
            description: "Id of the user: 16 hexadecimal digits."
            type: string
        - in: path
          name: account
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Account"
          description: OK
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Get an account
    patch:
      description: Depending on the request, it needs one or more of admin:CreateKey, admin:RevokeKey.
      operationId: change-account
      parameters:
        - description: "Id of the user: 16 hexadecimal digits."
          in: path
          name: user
          required: true
          schema:
            description: "Id of the user: 16 hexadecimal digits."
            type: string
        - in: path
          name: account
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/AccountChange"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Account"
          description: OK
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Change an account
  /users/{user}/keys:
    post:
      description: It needs the action admin:CreateKey.
      operationId: create-key
      parameters:
        - description: "Id of the user: 16 hexadecimal digits."
          in: path
          name: user
          required: true
          schema:
            description: "Id of the user: 16 hexadecimal digits."
            type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/NewKey"
        required: true
      responses:
        "201":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Key"
          description: Created
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Add an access key
  /users/{user}/keys/{key}:
    delete:
      description: It needs the action admin:RevokeKey.
      operationId: delete-key
      parameters:
        - description: "Id of the user: 16 hexadecimal digits."
          in: path
          name: user
          required: true
          schema:
            description: "Id of the user: 16 hexadecimal digits."
            type: string
        - in: path
          name: key
          required: true
          schema:
            type: string
      responses:
        "204":
          description: No Content
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Revoke an access key. After 5 seconds nobody accepts it.
    patch:
      description: Depending on the request, it needs one or more of admin:CreateKey, admin:RevokeKey.
      operationId: change-key
      parameters:
        - description: "Id of the user: 16 hexadecimal digits."
          in: path
          name: user
          required: true
          schema:
            description: "Id of the user: 16 hexadecimal digits."
            type: string
        - in: path
          name: key
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/KeyState"
        required: true
      responses:
        "204":
          description: No Content
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Disable or enable an access key. After 5 seconds all gateways follow.
    put:
      description: It needs the action admin:CreateKey.
      operationId: replace-key
      parameters:
        - description: "Id of the user: 16 hexadecimal digits."
          in: path
          name: user
          required: true
          schema:
            description: "Id of the user: 16 hexadecimal digits."
            type: string
        - in: path
          name: key
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/KeyChange"
        required: true
      responses:
        "204":
          description: No Content
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Give an access key from another system a new secret key
  /users/{user}/keys/{key}/reissue:
    post:
      description: It needs the action admin:CreateKey.
      operationId: reissue-key
      parameters:
        - description: "Id of the user: 16 hexadecimal digits."
          in: path
          name: user
          required: true
          schema:
            description: "Id of the user: 16 hexadecimal digits."
            type: string
        - in: path
          name: key
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/KeyReissue"
        required: true
      responses:
        "201":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Key"
          description: Created
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: End an access key, and make a new one with the same key set and expiry
  /users/{user}/usage:
    get:
      description: It needs the action admin:GetUsage.
      operationId: get-usage
      parameters:
        - description: "Id of the user: 16 hexadecimal digits."
          in: path
          name: user
          required: true
          schema:
            description: "Id of the user: 16 hexadecimal digits."
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/UserUsage"
          description: OK
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: What all buckets of a user use
  /who:
    get:
      description: It needs the action admin:ListAccounts.
      operationId: find-user
      parameters:
        - description: Id, address, access key, name or ACCOUNT/NAME.
          explode: false
          in: query
          name: is
          required: true
          schema:
            description: Id, address, access key, name or ACCOUNT/NAME.
            maxLength: 512
            type: string
        - description: Search the deleted accounts instead, by address or id.
          explode: false
          in: query
          name: deleted
          schema:
            description: Search the deleted accounts instead, by address or id.
            type: boolean
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Who"
          description: OK
        "400":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Bad Request
        "404":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Not Found
        "409":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Conflict
        "412":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Precondition Failed
        "422":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Unprocessable Entity
        "500":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Internal Server Error
        "503":
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/ErrorModel"
          description: Service Unavailable
      summary: Find an account or user by what people know
security:
  - sigv4: []
servers:
  - url: /-/admin/v1
