# Three pods on a shared volume.
cluster: {enabled: true}
storage: {storageClass: ostor-cephfs, size: 10Ti}
settings: {trusted-proxy: [10.244.0.0/16]}
