cluster: {enabled: true}
backup: {enabled: true, s3: "s3://backups/ostor", existingSecret: ostor-backup, keep: 30d}
settings: {backup-key-file: /secrets/backup/key}
extraVolumes: [{name: backup, secret: {secretName: backup-key}}]
extraVolumeMounts: [{name: backup, mountPath: /secrets/backup}]
tolerations: [{key: storage, operator: Exists}]
affinity:
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms: [{matchExpressions: [{key: storage, operator: Exists}]}]
