# Reachable from outside with HTTPS, and secrets that exist.
rootUser: {existingSecret: ostor-admin}
buckets: [backup, pictures]
httpsSecret: ostor-tls
ingress:
  s3:
    host: s3.example.com
    buckets: true
    className: nginx
    tlsSecret: s3-example-com
    annotations: {nginx.ingress.kubernetes.io/proxy-body-size: "0"}
  console: {host: console.example.com, tlsSecret: console-example-com}
