# Written by make record RELEASE=0.3.0.
# This file has only what differs from 0.2.0.
defaults:
  backup:
    enabled: false
    every: 1m
    existingClaim: ""
    existingSecret: ""
    keep: ""
    resources: {limits: {memory: 1Gi}, requests: {cpu: 100m, memory: 512Mi}}
    s3: ""
    schedule: ""
    verify: {sample: 2%, schedule: 0 21 * * *}
  declared: {}
  restore: {args: [], enabled: false}
  serviceAccountTokens: {issuer: ""}
  signOn: {caConfigMap: "", config: {}, existingSecret: ""}
schema:
  definitions:
    buckets:
      items:
        additionalProperties: {type: [nothing]}
        properties:
          name: {type: [string]}
          quota: {$ref: '#/definitions/quota'}
          versioning: {type: [boolean]}
        required: [name]
        type: [string, object]
      type: [array]
    declared:
      additionalProperties: {type: [nothing]}
      properties:
        buckets: {$ref: '#/definitions/buckets'}
        customers:
          items:
            additionalProperties: {type: [nothing]}
            properties:
              buckets: {$ref: '#/definitions/buckets'}
              email: {type: [string]}
              groups: {$ref: '#/definitions/groups'}
              ownerKeys: {$ref: '#/definitions/keys'}
              policies: {$ref: '#/definitions/policies'}
              quota: {$ref: '#/definitions/quota'}
              users: {$ref: '#/definitions/users'}
            required: [email]
            type: [object]
          type: [array]
        groups: {$ref: '#/definitions/groups'}
        ownerKeys: {$ref: '#/definitions/keys'}
        policies: {$ref: '#/definitions/policies'}
        users: {$ref: '#/definitions/users'}
      type: [object, "null"]
    groups:
      items:
        additionalProperties: {type: [nothing]}
        properties:
          adopt: {type: [boolean]}
          delete: {type: [boolean]}
          name: {type: [string]}
          policies: {$ref: '#/definitions/names'}
          policy: {type: [object, string]}
          read: {$ref: '#/definitions/names'}
          readWrite: {$ref: '#/definitions/names'}
        required: [name]
        type: [object]
      type: [array]
    keyOfSecret: {pattern: '^[a-z0-9]([-.a-z0-9]*[a-z0-9])?/[-._a-zA-Z0-9]+$', type: [string]}
    keys:
      items:
        additionalProperties: {type: [nothing]}
        properties:
          accessKey: {type: [string]}
          accessKeyFile: {$ref: '#/definitions/keyOfSecret'}
          adopt: {type: [boolean]}
          delete: {type: [boolean]}
          disabled: {type: [boolean]}
          expires: {type: [string]}
          iam: {type: [boolean]}
          secretFile: {$ref: '#/definitions/keyOfSecret'}
        type: [object]
      type: [array]
    names: {items: {type: [string]}, type: [array, string]}
    policies:
      items:
        additionalProperties: {type: [nothing]}
        properties:
          adopt: {type: [boolean]}
          delete: {type: [boolean]}
          name: {type: [string]}
          policy: {type: [object, string]}
        required: [name]
        type: [object]
      type: [array]
    quota: {anyOf: [{type: string}, {const: 0}]}
    users:
      items:
        additionalProperties: {type: [nothing]}
        properties:
          adopt: {type: [boolean]}
          delete: {type: [boolean]}
          disabled: {type: [boolean]}
          groups: {$ref: '#/definitions/names'}
          keys: {$ref: '#/definitions/keys'}
          name: {type: [string]}
          policies: {$ref: '#/definitions/names'}
          policy: {type: [object, string]}
          read: {$ref: '#/definitions/names'}
          readWrite: {$ref: '#/definitions/names'}
        required: [name]
        type: [object]
      type: [array]
  properties:
    backup:
      additionalProperties: {type: [nothing]}
      properties:
        enabled: {type: [boolean]}
        every: {pattern: '^[0-9].*[a-z]$', type: [string]}
        existingClaim: {pattern: '^([a-z0-9]([-.a-z0-9]*[a-z0-9])?)?$', type: [string]}
        existingSecret: {pattern: '^([a-z0-9]([-.a-z0-9]*[a-z0-9])?)?$', type: [string]}
        keep: {type: [string]}
        resources: {type: [object]}
        s3: {pattern: '^(s3://.+)?$', type: [string]}
        schedule: {type: [string]}
        verify:
          additionalProperties: {type: [nothing]}
          properties: {sample: {pattern: '^[0-9.]+%$', type: [string]}, schedule: {type: [string]}}
          type: [object]
      type: [object]
    declared: {$ref: '#/definitions/declared'}
    restore:
      additionalProperties: {type: [nothing]}
      properties: {args: {items: {type: [string, integer]}, type: [array]}, enabled: {type: [boolean]}}
      type: [object]
    serviceAccountTokens:
      additionalProperties: {type: [nothing]}
      properties: {issuer: {pattern: '^(https://.+)?$', type: [string]}}
      type: [object]
    signOn:
      additionalProperties: {type: [nothing]}
      properties:
        caConfigMap: {pattern: '^([a-z0-9]([-.a-z0-9]*[a-z0-9])?)?$', type: [string]}
        config: {type: [object]}
        existingSecret: {pattern: '^([a-z0-9]([-.a-z0-9]*[a-z0-9])?)?$', type: [string]}
      type: [object]
