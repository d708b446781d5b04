# Written by make record RELEASE=0.2.0.
# This file has only what differs from 0.1.0.
DELETE /-/admin/v1/buckets/{bucket}: {reply: "204"}
DELETE /-/admin/v1/groups/{group}: {reply: "204"}
DELETE /-/admin/v1/targets/{target}: {reply: "204"}
DELETE /-/admin/v1/traffic/{name}: {reply: 404 application/problem+json}
DELETE /-/admin/v1/users/{user}: {reply: "204"}
DELETE /-/admin/v1/users/{user}/accounts/{account}: {reply: "204"}
DELETE /-/admin/v1/users/{user}/keys/{key}: {reply: "204"}
DELETE /?ostor-accounts&emailAddress=old@example.com&accountName=app: {reply: "204"}
DELETE /?ostor-limits&emailAddress=old@example.com: {reply: "204"}
DELETE /?ostor-quotas&emailAddress=old@example.com: {reply: "204"}
DELETE /?ostor-users&emailAddress=old@example.com: {reply: "204"}
GET /-/admin/v1/audit: {reply: 200 application/json}
GET /-/admin/v1/buckets:
  fields:
    - ' (object)'
    - .buckets (list)
    - .buckets[] (object)
    - .buckets[].created (string)
    - .buckets[].id (string)
    - .buckets[].limits (object)
    - .buckets[].limits.get (float64)
    - .buckets[].name (string)
    - .buckets[].objectLock (bool)
    - .buckets[].owner (string)
    - .buckets[].usage (object)
    - .buckets[].usage.bytes (float64)
    - .buckets[].usage.classes (object)
    - .buckets[].usage.deleteMarkers (float64)
    - .buckets[].usage.lastHour (object)
    - .buckets[].usage.lastHour.averageBytes (float64)
    - .buckets[].usage.lastHour.begin (string)
    - .buckets[].usage.lastHour.peakBytes (float64)
    - .buckets[].usage.objects (float64)
    - .buckets[].usage.oldBytes (float64)
    - .buckets[].usage.oldVersions (float64)
    - .buckets[].usage.totalBytes (float64)
    - .buckets[].usage.uploadBytes (float64)
    - .buckets[].usage.uploads (float64)
    - .buckets[].versioning (string)
  reply: 200 application/json
GET /-/admin/v1/buckets/{bucket}:
  fields:
    - ' (object)'
    - .acl (list)
    - .acl[] (object)
    - .acl[].grantee (string)
    - .acl[].permission (string)
    - .created (string)
    - .id (string)
    - .limits (object)
    - .limits.get (float64)
    - .name (string)
    - .objectLock (bool)
    - .owner (string)
    - .usage (object)
    - .usage.bytes (float64)
    - .usage.classes (object)
    - .usage.deleteMarkers (float64)
    - .usage.lastHour (object)
    - .usage.lastHour.averageBytes (float64)
    - .usage.lastHour.begin (string)
    - .usage.lastHour.peakBytes (float64)
    - .usage.objects (float64)
    - .usage.oldBytes (float64)
    - .usage.oldVersions (float64)
    - .usage.totalBytes (float64)
    - .usage.uploadBytes (float64)
    - .usage.uploads (float64)
    - .versioning (string)
  reply: 200 application/json
GET /-/admin/v1/cluster: {reply: 200 application/json}
GET /-/admin/v1/defaults: {fields: [' (object)', .bucket (object), .user (object)], reply: 200 application/json}
GET /-/admin/v1/explain?user={user}&action=s3:ListBucket&resource=box:
  fields: [' (object)', .allowed (bool), .reason (string), .rule (string)]
  reply: 200 application/json
GET /-/admin/v1/groups:
  fields:
    - ' (object)'
    - .groups (list)
    - .groups[] (object)
    - .groups[].name (string)
    - .groups[].policy (object)
    - .groups[].policy.Statement (list)
    - .groups[].policy.Statement[] (object)
    - .groups[].policy.Statement[].Action (string)
    - .groups[].policy.Statement[].Effect (string)
    - .groups[].policy.Statement[].Resource (string)
    - .groups[].policy.Version (string)
  reply: 200 application/json
GET /-/admin/v1/groups/{group}:
  fields:
    - ' (object)'
    - .name (string)
    - .policy (object)
    - .policy.Statement (list)
    - .policy.Statement[] (object)
    - .policy.Statement[].Action (string)
    - .policy.Statement[].Effect (string)
    - .policy.Statement[].Resource (string)
    - .policy.Version (string)
  reply: 200 application/json
GET /-/admin/v1/info: {fields: [' (object)', .volume (string)], reply: 200 application/json}
GET /-/admin/v1/openapi.json: {reply: 200 application/openapi+json}
GET /-/admin/v1/openapi.yaml: {reply: 200 application/openapi+yaml}
GET /-/admin/v1/settings:
  fields:
    - ' (object)'
    - .settings (list)
    - .settings[] (object)
    - .settings[].maximum (float64)
    - .settings[].meaning (string)
    - .settings[].minimum (float64)
    - .settings[].name (string)
    - .settings[].value (float64)
  reply: 200 application/json
GET /-/admin/v1/targets:
  fields:
    - ' (object)'
    - .targets (list)
    - .targets[] (object)
    - .targets[].arn (string)
    - .targets[].hasSecret (bool)
    - .targets[].name (string)
    - .targets[].url (string)
  reply: 200 application/json
GET /-/admin/v1/traffic: {reply: 200 application/json}
GET /-/admin/v1/traffic/{name}: {reply: 404 application/problem+json}
GET /-/admin/v1/usage-history: {reply: 200 application/json}
GET /-/admin/v1/users:
  fields:
    - ' (object)'
    - .users (list)
    - .users[] (object)
    - .users[].accounts (list)
    - .users[].accounts[] (object)
    - .users[].accounts[].disabled (bool)
    - .users[].accounts[].keys (list)
    - .users[].accounts[].keys[] (object)
    - .users[].accounts[].keys[].accessKey (string)
    - .users[].accounts[].keys[].created (string)
    - .users[].accounts[].name (string)
    - .users[].created (string)
    - .users[].disabled (bool)
    - .users[].email (string)
    - .users[].groups (list)
    - .users[].id (string)
    - .users[].keys (list)
    - .users[].keys[] (object)
    - .users[].keys[].accessKey (string)
    - .users[].keys[].created (string)
    - .users[].limits (object)
    - .users[].limits.get (float64)
    - .users[].system (bool)
    - .users[].trusts (list)
  reply: 200 application/json
GET /-/admin/v1/users/{user}:
  fields:
    - ' (object)'
    - .accounts (list)
    - .accounts[] (object)
    - .accounts[].disabled (bool)
    - .accounts[].keys (list)
    - .accounts[].keys[] (object)
    - .accounts[].keys[].accessKey (string)
    - .accounts[].keys[].created (string)
    - .accounts[].name (string)
    - .created (string)
    - .disabled (bool)
    - .email (string)
    - .groups (list)
    - .id (string)
    - .keys (list)
    - .keys[] (object)
    - .keys[].accessKey (string)
    - .keys[].created (string)
    - .limits (object)
    - .limits.get (float64)
    - .system (bool)
    - .trusts (list)
  reply: 200 application/json
GET /-/admin/v1/users/{user}/accounts/{account}:
  fields:
    - ' (object)'
    - .disabled (bool)
    - .keys (list)
    - .keys[] (object)
    - .keys[].accessKey (string)
    - .keys[].created (string)
    - .name (string)
  reply: 200 application/json
GET /-/admin/v1/users/{user}/usage:
  fields:
    - ' (object)'
    - .buckets (float64)
    - .bytes (float64)
    - .classes (object)
    - .deleteMarkers (float64)
    - .lastHour (object)
    - .lastHour.averageBytes (float64)
    - .lastHour.peakBytes (float64)
    - .objects (float64)
    - .oldBytes (float64)
    - .oldVersions (float64)
    - .totalBytes (float64)
    - .uploadBytes (float64)
    - .uploads (float64)
  reply: 200 application/json
GET /-/healthy: {reply: "200"}
GET /-/ready: {reply: "200"}
GET /?ostor-buckets:
  fields:
    - ' (object)'
    - .Buckets (list)
    - .Buckets[] (object)
    - .Buckets[].creation_date (string)
    - .Buckets[].epoch (float64)
    - .Buckets[].name (string)
    - .Buckets[].owner_id (string)
    - .Buckets[].size (object)
    - .Buckets[].size.current (float64)
    - .Buckets[].size.h_integral (float64)
    - .Buckets[].size.hmax (float64)
    - .Buckets[].size.last_ts (float64)
  reply: 200 application/json
GET /?ostor-limits&emailAddress=old@example.com:
  fields:
    - ' (object)'
    - .bandwidth:out (string)
    - .ops:default (string)
    - .ops:delete (string)
    - .ops:get (string)
    - .ops:list (string)
    - .ops:put (string)
  reply: 200 application/json
GET /?ostor-quotas&emailAddress=old@example.com:
  fields: [' (object)', .size (string), .type (string), .version (string)]
  reply: 200 application/json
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
    - .ostor.local_replication.enabled (string)
    - .ostor.sigv2.enabled (string)
    - .ostor.unsigned_management.enabled (string)
    - .ostor.usage.days (string)
    - .ostor.usage.enabled (string)
  reply: 200 application/json
GET /?ostor-usage: {reply: 200 application/json}
GET /?ostor-users:
  fields:
    - ' (object)'
    - .Users (list)
    - .Users[] (object)
    - .Users[].Flags (list)
    - .Users[].Flags[] (string)
    - .Users[].OwnerId (string)
    - .Users[].State (string)
    - .Users[].UserEmail (string)
    - .Users[].UserId (string)
  reply: 200 application/json
GET /?ostor-users&emailAddress=old@example.com:
  fields:
    - ' (object)'
    - .AWSAccessKeys (list)
    - .AWSAccessKeys[] (object)
    - .AWSAccessKeys[].AWSAccessKeyId (string)
    - .AccountCount (string)
    - .Accounts (list)
    - .Accounts[] (object)
    - .Accounts[].AWSAccessKeys (list)
    - .Accounts[].AWSAccessKeys[] (object)
    - .Accounts[].AWSAccessKeys[].AWSAccessKeyId (string)
    - .Accounts[].Name (string)
    - .Flags (list)
    - .OwnerId (string)
    - .State (string)
    - .UserEmail (string)
    - .UserId (string)
  reply: 200 application/json
HEAD /: {reply: "200"}
OPTIONS /: {reply: "200"}
PATCH /-/admin/v1/buckets/{bucket}:
  fields:
    - ' (object)'
    - .acl (list)
    - .acl[] (object)
    - .acl[].grantee (string)
    - .acl[].permission (string)
    - .created (string)
    - .id (string)
    - .limits (object)
    - .limits.get (float64)
    - .name (string)
    - .objectLock (bool)
    - .owner (string)
    - .usage (object)
    - .usage.bytes (float64)
    - .usage.classes (object)
    - .usage.deleteMarkers (float64)
    - .usage.lastHour (object)
    - .usage.lastHour.averageBytes (float64)
    - .usage.lastHour.begin (string)
    - .usage.lastHour.peakBytes (float64)
    - .usage.objects (float64)
    - .usage.oldBytes (float64)
    - .usage.oldVersions (float64)
    - .usage.totalBytes (float64)
    - .usage.uploadBytes (float64)
    - .usage.uploads (float64)
    - .versioning (string)
  reply: 200 application/json
PATCH /-/admin/v1/defaults: {fields: [' (object)', .bucket (object), .user (object)], reply: 200 application/json}
PATCH /-/admin/v1/settings:
  fields:
    - ' (object)'
    - .settings (list)
    - .settings[] (object)
    - .settings[].maximum (float64)
    - .settings[].meaning (string)
    - .settings[].minimum (float64)
    - .settings[].name (string)
    - .settings[].value (float64)
  reply: 200 application/json
PATCH /-/admin/v1/users/{user}:
  fields:
    - ' (object)'
    - .accounts (list)
    - .accounts[] (object)
    - .accounts[].keys (list)
    - .accounts[].keys[] (object)
    - .accounts[].keys[].accessKey (string)
    - .accounts[].keys[].created (string)
    - .accounts[].name (string)
    - .created (string)
    - .disabled (bool)
    - .email (string)
    - .groups (list)
    - .id (string)
    - .keys (list)
    - .keys[] (object)
    - .keys[].accessKey (string)
    - .keys[].created (string)
    - .limits (object)
    - .limits.get (float64)
    - .system (bool)
    - .trusts (list)
  reply: 200 application/json
PATCH /-/admin/v1/users/{user}/accounts/{account}:
  fields:
    - ' (object)'
    - .disabled (bool)
    - .keys (list)
    - .keys[] (object)
    - .keys[].accessKey (string)
    - .keys[].created (string)
    - .name (string)
  reply: 200 application/json
POST /-/admin/v1/buckets/{bucket}/replicate:
  fields: [' (object)', .detail (string), .status (float64), .title (string)]
  reply: 400 application/problem+json
POST /-/admin/v1/targets/{target}/test:
  fields: [' (object)', .detail (string), .status (float64), .title (string)]
  reply: 404 application/problem+json
POST /-/admin/v1/users:
  fields:
    - ' (object)'
    - .accounts (list)
    - .created (string)
    - .disabled (bool)
    - .email (string)
    - .groups (list)
    - .id (string)
    - .keys (list)
    - .keys[] (object)
    - .keys[].accessKey (string)
    - .keys[].created (string)
    - .keys[].secretKey (string)
    - .limits (object)
    - .system (bool)
    - .trusts (list)
  reply: 201 application/json
POST /-/admin/v1/users/{user}/accounts:
  fields:
    - ' (object)'
    - .keys (list)
    - .keys[] (object)
    - .keys[].accessKey (string)
    - .keys[].created (string)
    - .keys[].secretKey (string)
    - .name (string)
  reply: 201 application/json
POST /-/admin/v1/users/{user}/keys:
  fields: [' (object)', .accessKey (string), .created (string), .secretKey (string)]
  reply: 201 application/json
POST /?ostor-accounts&emailAddress=old@example.com&accountName=app:
  fields:
    - ' (object)'
    - .AWSAccessKeys (list)
    - .AWSAccessKeys[] (object)
    - .AWSAccessKeys[].AWSAccessKeyId (string)
    - .AWSAccessKeys[].AWSSecretAccessKey (string)
    - .Name (string)
  reply: 200 application/json
POST /?ostor-users&emailAddress=old@example.com&genKey:
  fields:
    - ' (object)'
    - .AWSAccessKeys (list)
    - .AWSAccessKeys[] (object)
    - .AWSAccessKeys[].AWSAccessKeyId (string)
    - .AWSAccessKeys[].AWSSecretAccessKey (string)
    - .AccountCount (string)
    - .Accounts (list)
    - .Flags (list)
    - .OwnerId (string)
    - .State (string)
    - .UserEmail (string)
    - .UserId (string)
  reply: 200 application/json
PUT /-/admin/v1/buckets/{bucket}/replication-target:
  fields:
    - ' (object)'
    - .detail (string)
    - .errors (list)
    - .errors[] (object)
    - .errors[].location (string)
    - .errors[].message (string)
    - .status (float64)
    - .title (string)
  reply: 422 application/problem+json
PUT /-/admin/v1/groups/{group}:
  fields:
    - ' (object)'
    - .name (string)
    - .policy (object)
    - .policy.Statement (list)
    - .policy.Statement[] (object)
    - .policy.Statement[].Action (string)
    - .policy.Statement[].Effect (string)
    - .policy.Statement[].Resource (string)
    - .policy.Version (string)
  reply: 200 application/json
PUT /-/admin/v1/targets/{target}:
  fields: [' (object)', .arn (string), .hasSecret (bool), .name (string), .url (string)]
  reply: 200 application/json
PUT /-/admin/v1/users/{user}/keys/{key}: {reply: "204"}
PUT /?ostor-limits&emailAddress=old@example.com&bandwidth&out=100: {reply: 200 application/json}
PUT /?ostor-quotas&emailAddress=old@example.com&quota-size=1: {reply: 200 application/json}
PUT /?ostor-users&emailAddress=old@example.com:
  fields:
    - ' (object)'
    - .AWSAccessKeys (list)
    - .AWSAccessKeys[] (object)
    - .AWSAccessKeys[].AWSAccessKeyId (string)
    - .AWSAccessKeys[].AWSSecretAccessKey (string)
    - .UserEmail (string)
    - .UserId (string)
  reply: 200 application/json
