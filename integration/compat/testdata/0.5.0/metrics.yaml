# Written by make record RELEASE=0.5.0.
# This file has only what differs from 0.4.0.
metrics:
  ostor_backup_failing_repositories:
    ostor ostor-agentd: {labels: [service, volume], series: {service=* volume=*: "0"}, type: gauge}
    ostor-s3gw: {labels: [volume], series: {volume=*: "0"}, type: gauge}
  ostor_backup_only_names:
    ostor ostor-agentd: {labels: [service, volume], series: {service=* volume=*: "0"}, type: gauge}
    ostor-s3gw: {labels: [volume], series: {volume=*: "0"}, type: gauge}
  ostor_backup_verified_time_seconds:
    ostor ostor-agentd: {labels: [service, volume], series: {service=* volume=*: "0"}, type: gauge}
    ostor-s3gw: {labels: [volume], series: {volume=*: "0"}, type: gauge}
  ostor_cluster_key_missing:
    ostor ostor-agentd: {labels: [service, volume], series: {service=* volume=*: "0"}, type: gauge}
    ostor-s3gw: {labels: [volume], series: {volume=*: "0"}, type: gauge}
  ostor_req_server_err_total:
    ostor ostor-agentd:
      series:
        operation=GetObjectAnnotation service=* volume=*: "0"
        operation=ListObjectAnnotations service=* volume=*: "0"
    ostor-s3gw:
      series: {operation=GetObjectAnnotation volume=*: "0", operation=ListObjectAnnotations volume=*: "0"}
  ostor_s3gw_req_latency_ms:
    ostor ostor-agentd:
      series:
        operation=GetObjectAnnotation service=* volume=*: "0"
        operation=ListObjectAnnotations service=* volume=*: "0"
    ostor-s3gw:
      series: {operation=GetObjectAnnotation volume=*: "0", operation=ListObjectAnnotations volume=*: "0"}
  ostor_s3gw_req_total:
    ostor ostor-agentd:
      series:
        class=2xx operation=GetObjectAnnotation service=* volume=*: "0"
        class=2xx operation=ListObjectAnnotations service=* volume=*: "0"
        class=3xx operation=GetObjectAnnotation service=* volume=*: "0"
        class=3xx operation=ListObjectAnnotations service=* volume=*: "0"
        class=4xx operation=GetObjectAnnotation service=* volume=*: "0"
        class=4xx operation=ListObjectAnnotations service=* volume=*: "0"
        class=5xx operation=GetObjectAnnotation service=* volume=*: "0"
        class=5xx operation=ListObjectAnnotations service=* volume=*: "0"
    ostor-s3gw:
      series:
        class=2xx operation=GetObjectAnnotation volume=*: "0"
        class=2xx operation=ListObjectAnnotations volume=*: "0"
        class=3xx operation=GetObjectAnnotation volume=*: "0"
        class=3xx operation=ListObjectAnnotations volume=*: "0"
        class=4xx operation=GetObjectAnnotation volume=*: "0"
        class=4xx operation=ListObjectAnnotations volume=*: "0"
        class=5xx operation=GetObjectAnnotation volume=*: "0"
        class=5xx operation=ListObjectAnnotations volume=*: "0"
  ostor_s3gw_sender_bytes_total:
    ostor ostor-agentd:
      labels: [direction, sender, service, volume]
      series:
        direction=in sender=* service=* volume=*: 395000 415189 415189 415194 415361
        direction=out sender=* service=* volume=*: 305200 313578 313903
      type: counter
    ostor-s3gw:
      labels: [direction, sender, volume]
      series:
        direction=in sender=* volume=*: 395000 415189 415189 415194 415361
        direction=out sender=* volume=*: 305200 313552 313877
      type: counter
  ostor_s3gw_sender_req_total:
    ostor ostor-agentd:
      labels: [kind, sender, service, volume]
      series:
        kind=delete sender=* service=* volume=*: 2 4
        kind=get sender=* service=* volume=*: 6 8
        kind=get sender=anonymous service=* volume=*: "1"
        kind=list sender=* service=* volume=*: absent 6
        kind=other sender=* service=* volume=*: 1 7 7 7 8
        kind=other sender=_other service=* volume=*: "1"
        kind=put sender=* service=* volume=*: 5 9 10 11 12
      type: counter
    ostor-s3gw:
      labels: [kind, sender, volume]
      series:
        kind=delete sender=* volume=*: 2 4
        kind=get sender=* volume=*: 6 8
        kind=get sender=anonymous volume=*: "1"
        kind=list sender=* volume=*: absent 6
        kind=other sender=* volume=*: 1 7 7 7 8
        kind=other sender=_other volume=*: "1"
        kind=put sender=* volume=*: 5 9 10 11 12
      type: counter
  ostor_status_problems:
    ostor ostor-agentd ostor-ns ostor-os ostor-s3gw:
      labels: [state]
      series: {state=degraded: any, state=down: any, state=unknown: any}
      type: gauge
