apiVersion: v2
name: ostor
description: S3-compatible object store that keeps everything in the files of one volume
type: application
version: 0.6.0-dev
appVersion: 0.6.0-dev
kubeVersion: ">=1.25.0-0"
keywords: [s3, object-storage, minio]
