# Written by make record RELEASE=0.4.0.
# This file has only what differs from 0.3.0.
DELETE /minio/admin/v4/delete-service-account?accessKey=job: {reply: "204"}
DELETE /minio/admin/v4/remove-canned-policy?name=read: {reply: "200"}
DELETE /minio/admin/v4/remove-user?accessKey=app: {reply: "200"}
GET /minio/admin/v3/get-bucket-quota?bucket=box:
  fields:
    - ' (object)'
    - .quota (float64)
    - .quotatype (string)
    - .rate (float64)
    - .requests (float64)
    - .size (float64)
  reply: 200 application/json
GET /minio/admin/v4/datausageinfo:
  fields:
    - ' (object)'
    - .bucketsCount (float64)
    - .bucketsUsageInfo (object)
    - .bucketsUsageInfo.box (object)
    - .bucketsUsageInfo.box.deleteMarkersCount (float64)
    - .bucketsUsageInfo.box.objectsCount (float64)
    - .bucketsUsageInfo.box.size (float64)
    - .bucketsUsageInfo.box.versionsCount (float64)
    - .deleteMarkersCount (float64)
    - .lastUpdate (string)
    - .objectsCount (float64)
    - .objectsTotalSize (float64)
    - .versionsCount (float64)
  reply: 200 application/json
GET /minio/admin/v4/get-bucket-quota?bucket=box:
  fields:
    - ' (object)'
    - .quota (float64)
    - .quotatype (string)
    - .rate (float64)
    - .requests (float64)
    - .size (float64)
  reply: 200 application/json
GET /minio/admin/v4/group?group=team:
  fields:
    - ' (object)'
    - .members (list)
    - .members[] (string)
    - .name (string)
    - .policy (string)
    - .status (string)
  reply: 200 application/json
GET /minio/admin/v4/groups: {fields: [' (list)', '[] (string)'], reply: 200 application/json}
GET /minio/admin/v4/idp/builtin/policy-entities:
  fields:
    - ' (object)'
    - .policyMappings (list)
    - .policyMappings[] (object)
    - .policyMappings[].groups (list)
    - .policyMappings[].groups[] (string)
    - .policyMappings[].policy (string)
    - .policyMappings[].users (list)
    - .policyMappings[].users[] (string)
    - .timestamp (string)
  reply: 200 application/json
  sealed: {reply: true}
GET /minio/admin/v4/info:
  fields:
    - ' (object)'
    - .backend (object)
    - .backend.backendType (string)
    - .buckets (object)
    - .buckets.count (float64)
    - .deletemarkers (object)
    - .deletemarkers.count (float64)
    - .mode (string)
    - .objects (object)
    - .objects.count (float64)
    - .servers (list)
    - .servers[] (object)
    - .servers[].endpoint (string)
    - .servers[].state (string)
    - .servers[].version (string)
    - .usage (object)
    - .usage.size (float64)
    - .versions (object)
    - .versions.count (float64)
  reply: 200 application/json
GET /minio/admin/v4/info-access-key?accessKey=job:
  fields:
    - ' (object)'
    - .accessKey (string)
    - .accountStatus (string)
    - .description (string)
    - .expiration (string)
    - .impliedPolicy (bool)
    - .name (string)
    - .parentUser (string)
    - .policy (string)
    - .userProvider (string)
    - .userType (string)
  reply: 200 application/json
  sealed: {reply: true}
GET /minio/admin/v4/info-canned-policy?name=read&v=2:
  fields:
    - ' (object)'
    - .CreateDate (string)
    - .Policy (object)
    - .Policy.Statement (list)
    - .Policy.Statement[] (object)
    - .Policy.Statement[].Action (list)
    - .Policy.Statement[].Action[] (string)
    - .Policy.Statement[].Effect (string)
    - .Policy.Statement[].Resource (list)
    - .Policy.Statement[].Resource[] (string)
    - .Policy.Version (string)
    - .PolicyName (string)
    - .UpdateDate (string)
  reply: 200 application/json
GET /minio/admin/v4/info-service-account?accessKey=job:
  fields:
    - ' (object)'
    - .accessKey (string)
    - .accountStatus (string)
    - .description (string)
    - .expiration (string)
    - .impliedPolicy (bool)
    - .name (string)
    - .parentUser (string)
    - .policy (string)
    - .userProvider (string)
    - .userType (string)
  reply: 200 application/json
  sealed: {reply: true}
GET /minio/admin/v4/list-access-keys-bulk?users=app&listType=all:
  fields:
    - ' (object)'
    - .app (object)
    - .app.serviceAccounts (list)
    - .app.serviceAccounts[] (object)
    - .app.serviceAccounts[].accessKey (string)
    - .app.serviceAccounts[].accountStatus (string)
    - .app.serviceAccounts[].description (string)
    - .app.serviceAccounts[].expiration (string)
    - .app.serviceAccounts[].impliedPolicy (bool)
    - .app.serviceAccounts[].name (string)
    - .app.serviceAccounts[].parentUser (string)
  reply: 200 application/json
  sealed: {reply: true}
GET /minio/admin/v4/list-canned-policies:
  fields:
    - ' (object)'
    - .AdministratorAccess (object)
    - .AdministratorAccess.Statement (list)
    - .AdministratorAccess.Statement[] (object)
    - .AdministratorAccess.Statement[].Action (list)
    - .AdministratorAccess.Statement[].Action[] (string)
    - .AdministratorAccess.Statement[].Effect (string)
    - .AdministratorAccess.Statement[].Resource (string)
    - .AdministratorAccess.Version (string)
    - .AmazonS3FullAccess (object)
    - .AmazonS3FullAccess.Statement (list)
    - .AmazonS3FullAccess.Statement[] (object)
    - .AmazonS3FullAccess.Statement[].Action (list)
    - .AmazonS3FullAccess.Statement[].Action[] (string)
    - .AmazonS3FullAccess.Statement[].Effect (string)
    - .AmazonS3FullAccess.Statement[].Resource (string)
    - .AmazonS3FullAccess.Version (string)
    - .AmazonS3ReadOnlyAccess (object)
    - .AmazonS3ReadOnlyAccess.Statement (list)
    - .AmazonS3ReadOnlyAccess.Statement[] (object)
    - .AmazonS3ReadOnlyAccess.Statement[].Action (list)
    - .AmazonS3ReadOnlyAccess.Statement[].Action[] (string)
    - .AmazonS3ReadOnlyAccess.Statement[].Effect (string)
    - .AmazonS3ReadOnlyAccess.Statement[].Resource (string)
    - .AmazonS3ReadOnlyAccess.Version (string)
    - .IAMFullAccess (object)
    - .IAMFullAccess.Statement (list)
    - .IAMFullAccess.Statement[] (object)
    - .IAMFullAccess.Statement[].Action (list)
    - .IAMFullAccess.Statement[].Action[] (string)
    - .IAMFullAccess.Statement[].Effect (string)
    - .IAMFullAccess.Statement[].Resource (string)
    - .IAMFullAccess.Version (string)
    - .IAMReadOnlyAccess (object)
    - .IAMReadOnlyAccess.Statement (list)
    - .IAMReadOnlyAccess.Statement[] (object)
    - .IAMReadOnlyAccess.Statement[].Action (list)
    - .IAMReadOnlyAccess.Statement[].Action[] (string)
    - .IAMReadOnlyAccess.Statement[].Effect (string)
    - .IAMReadOnlyAccess.Statement[].Resource (string)
    - .IAMReadOnlyAccess.Version (string)
    - .consoleAdmin (object)
    - .consoleAdmin.Statement (list)
    - .consoleAdmin.Statement[] (object)
    - .consoleAdmin.Statement[].Action (list)
    - .consoleAdmin.Statement[].Action[] (string)
    - .consoleAdmin.Statement[].Effect (string)
    - .consoleAdmin.Statement[].Resource (list)
    - .consoleAdmin.Statement[].Resource[] (string)
    - .consoleAdmin.Version (string)
    - .diagnostics (object)
    - .diagnostics.Statement (list)
    - .diagnostics.Statement[] (object)
    - .diagnostics.Statement[].Action (list)
    - .diagnostics.Statement[].Action[] (string)
    - .diagnostics.Statement[].Effect (string)
    - .diagnostics.Statement[].Resource (list)
    - .diagnostics.Statement[].Resource[] (string)
    - .diagnostics.Version (string)
    - .read (object)
    - .read.Statement (list)
    - .read.Statement[] (object)
    - .read.Statement[].Action (list)
    - .read.Statement[].Action[] (string)
    - .read.Statement[].Effect (string)
    - .read.Statement[].Resource (list)
    - .read.Statement[].Resource[] (string)
    - .read.Version (string)
    - .readonly (object)
    - .readonly.Statement (list)
    - .readonly.Statement[] (object)
    - .readonly.Statement[].Action (list)
    - .readonly.Statement[].Action[] (string)
    - .readonly.Statement[].Effect (string)
    - .readonly.Statement[].Resource (list)
    - .readonly.Statement[].Resource[] (string)
    - .readonly.Version (string)
    - .readwrite (object)
    - .readwrite.Statement (list)
    - .readwrite.Statement[] (object)
    - .readwrite.Statement[].Action (list)
    - .readwrite.Statement[].Action[] (string)
    - .readwrite.Statement[].Effect (string)
    - .readwrite.Statement[].Resource (list)
    - .readwrite.Statement[].Resource[] (string)
    - .readwrite.Version (string)
    - .writeonly (object)
    - .writeonly.Statement (list)
    - .writeonly.Statement[] (object)
    - .writeonly.Statement[].Action (list)
    - .writeonly.Statement[].Action[] (string)
    - .writeonly.Statement[].Effect (string)
    - .writeonly.Statement[].Resource (list)
    - .writeonly.Statement[].Resource[] (string)
    - .writeonly.Version (string)
  reply: 200 application/json
GET /minio/admin/v4/list-service-accounts?user=app:
  fields:
    - ' (object)'
    - .accounts (list)
    - .accounts[] (object)
    - .accounts[].accessKey (string)
    - .accounts[].accountStatus (string)
    - .accounts[].description (string)
    - .accounts[].expiration (string)
    - .accounts[].impliedPolicy (bool)
    - .accounts[].name (string)
    - .accounts[].parentUser (string)
  reply: 200 application/json
  sealed: {reply: true}
GET /minio/admin/v4/list-users:
  fields:
    - ' (object)'
    - .app (object)
    - .app.memberOf (list)
    - .app.memberOf[] (string)
    - .app.policyName (string)
    - .app.status (string)
  reply: 200 application/json
  sealed: {reply: true}
GET /minio/admin/v4/user-info?accessKey=app:
  fields:
    - ' (object)'
    - .memberOf (list)
    - .memberOf[] (string)
    - .policyName (string)
    - .status (string)
  reply: 200 application/json
POST /minio/admin/v4/idp/builtin/policy/attach:
  fields: [' (object)', .policiesAttached (list), '.policiesAttached[] (string)', .updatedAt (string)]
  reply: 200 application/json
  sealed: {reply: true, request: true}
POST /minio/admin/v4/idp/builtin/policy/detach:
  fields: [' (object)', .policiesDetached (list), '.policiesDetached[] (string)', .updatedAt (string)]
  reply: 200 application/json
  sealed: {reply: true, request: true}
POST /minio/admin/v4/update-service-account?accessKey=job: {reply: "204", sealed: {request: true}}
PUT /minio/admin/v3/set-bucket-quota?bucket=box: {reply: "200"}
PUT /minio/admin/v4/add-canned-policy?name=read: {reply: "200"}
PUT /minio/admin/v4/add-service-account:
  fields:
    - ' (object)'
    - .credentials (object)
    - .credentials.accessKey (string)
    - .credentials.expiration (string)
    - .credentials.secretKey (string)
  reply: 200 application/json
  sealed: {reply: true, request: true}
PUT /minio/admin/v4/add-user?accessKey=app: {reply: "200", sealed: {request: true}}
PUT /minio/admin/v4/set-bucket-quota?bucket=box: {reply: "200"}
PUT /minio/admin/v4/set-group-status?group=team&status=enabled: {reply: "200"}
PUT /minio/admin/v4/set-user-or-group-policy?policyName=readonly&userOrGroup=team&isGroup=true: {reply: "200"}
PUT /minio/admin/v4/set-user-status?accessKey=app&status=enabled: {reply: "200"}
PUT /minio/admin/v4/update-group-members: {reply: "200"}
