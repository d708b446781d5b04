# Written by make record RELEASE=0.4.0.
# This file has only what differs from 0.3.0.
GET /-/admin/v1/accounts:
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
GET /-/admin/v1/backups:
  fields:
    - ' (object)'
    - .backup (object)
    - .backup.damaged (bool)
    - .backup.overdue (bool)
    - .damageFiles (list)
    - .repositories (list)
  reply: 200 application/json
GET /-/admin/v1/policies:
  fields:
    - ' (object)'
    - .next (string)
    - .policies (list)
    - .policies[] (object)
    - .policies[].kind (string)
    - .policies[].name (string)
    - .policies[].policy (object)
    - .policies[].policy.Statement (list)
    - .policies[].policy.Statement[] (object)
    - .policies[].policy.Statement[].Action (string)
    - .policies[].policy.Statement[].Effect (string)
    - .policies[].policy.Statement[].Resource (string)
    - .policies[].policy.Version (string)
  reply: 200 application/json
