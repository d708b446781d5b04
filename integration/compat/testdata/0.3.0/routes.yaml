# Written by make record RELEASE=0.3.0.
# This file has only what differs from 0.2.0.
GET /-/admin/v1/buckets/{bucket}/failed-copies: {fields: [' (object)', .copies (list), .searched (float64)], reply: 200 application/json}
GET /-/admin/v1/jobs: {reply: 200 application/json}
GET /?ostor-settings:
  fields:
    - ' (object)'
    - .OS.max_count (string)
    - .OS.max_size (string)
    - .cfg.autosplit.enabled (string)
    - .cfg.autosplit.max_active (string)
    - .ostor.any_storage_class.enabled (string)
    - .ostor.balance.enabled (string)
    - .ostor.block_public_access.enabled (string)
    - .ostor.bucket_logs.seconds (string)
    - .ostor.default_cors.enabled (string)
    - .ostor.encryption.enabled (string)
    - .ostor.events.max_waiting (string)
    - .ostor.lifecycle.day_seconds (string)
    - .ostor.local_issuers.enabled (string)
    - .ostor.local_replication.enabled (string)
    - .ostor.self_service.enabled (string)
    - .ostor.self_service.max_policies (string)
    - .ostor.self_service.max_users (string)
    - .ostor.sigv2.enabled (string)
    - .ostor.unsigned_management.enabled (string)
    - .ostor.usage.days (string)
    - .ostor.usage.enabled (string)
GET /minio/health/cluster: {reply: "200"}
GET /minio/health/cluster/read: {reply: "200"}
GET /minio/health/live: {reply: "200"}
GET /minio/health/ready: {reply: "200"}
POST /-/admin/v1/apply:
  fields:
    - ' (object)'
    - .changes (list)
    - .changes[] (object)
    - .changes[].account (string)
    - .changes[].action (string)
    - .changes[].fields (list)
    - .changes[].fields[] (object)
    - .changes[].fields[].name (string)
    - .changes[].fields[].to (string)
    - .changes[].kind (string)
    - .changes[].name (string)
    - .kept (list)
  reply: 200 application/json
POST /-/admin/v1/buckets/{bucket}/failed-copies/retry:
  fields: [' (object)', .noRule (float64), .retried (float64), .searched (float64)]
  reply: 200 application/json
