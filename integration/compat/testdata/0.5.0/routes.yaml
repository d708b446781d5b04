# Written by make record RELEASE=0.5.0.
# This file has only what differs from 0.4.0.
GET /-/admin/v1/names:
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
GET /-/admin/v1/usage-summary:
  fields:
    - ' (object)'
    - .accounts (list)
    - .accounts[] (object)
    - .accounts[].buckets (float64)
    - .accounts[].bytes (float64)
    - .accounts[].deleteMarkers (float64)
    - .accounts[].objects (float64)
    - .accounts[].oldBytes (float64)
    - .accounts[].oldVersions (float64)
    - .accounts[].owner (string)
    - .accounts[].totalBytes (float64)
    - .accounts[].uploadBytes (float64)
    - .accounts[].uploads (float64)
    - .buckets (list)
    - .buckets[] (object)
    - .buckets[].bucket (string)
    - .buckets[].buckets (float64)
    - .buckets[].bytes (float64)
    - .buckets[].deleteMarkers (float64)
    - .buckets[].objects (float64)
    - .buckets[].oldBytes (float64)
    - .buckets[].oldVersions (float64)
    - .buckets[].owner (string)
    - .buckets[].totalBytes (float64)
    - .buckets[].uploadBytes (float64)
    - .buckets[].uploads (float64)
    - .counted (string)
    - .incomplete (bool)
    - .recorded (bool)
    - .total (object)
    - .total.buckets (float64)
    - .total.bytes (float64)
    - .total.deleteMarkers (float64)
    - .total.objects (float64)
    - .total.oldBytes (float64)
    - .total.oldVersions (float64)
    - .total.totalBytes (float64)
    - .total.uploadBytes (float64)
    - .total.uploads (float64)
  reply: 200 application/json
GET /-/admin/v1/who:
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
POST /-/admin/v1/requests: {reply: 200 application/json}
