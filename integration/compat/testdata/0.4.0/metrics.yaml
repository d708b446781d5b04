# Written by make record RELEASE=0.4.0.
# This file has only what differs from 0.3.0.
metrics:
  ostor_job_failing:
    ostor:
      series:
        name=memory-trim: any
        name=mount-watch: any
        name=receipts service=0800000000000000 volume=*: any
        name=repair service=1000000000000000 volume=*: any
    ostor-agentd:
      series:
        name=lease-watch service=0800000000000000: any
        name=lease-watch service=1000000000000000: any
        name=memory-trim: any
        name=memory-trim service=*: any
        name=memory-trim service=0800000000000000: any
        name=memory-trim service=1000000000000000: any
        name=receipts service=0800000000000000 volume=*: any
        name=repair service=1000000000000000 volume=*: any
    ostor-ns:
      series:
        name=lease-watch: any
        name=memory-trim: any
        name=receipts service=0800000000000000 volume=*: any
    ostor-os:
      series:
        name=lease-watch: any
        name=memory-trim: any
        name=repair service=1000000000000000 volume=*: any
    ostor-s3gw: {series: {name=memory-trim: any}}
  ostor_job_failures_total:
    ostor:
      series:
        name=memory-trim: any
        name=mount-watch: any
        name=receipts service=0800000000000000 volume=*: any
        name=repair service=1000000000000000 volume=*: any
    ostor-agentd:
      series:
        name=lease-watch service=0800000000000000: any
        name=lease-watch service=1000000000000000: any
        name=memory-trim: any
        name=memory-trim service=*: any
        name=memory-trim service=0800000000000000: any
        name=memory-trim service=1000000000000000: any
        name=receipts service=0800000000000000 volume=*: any
        name=repair service=1000000000000000 volume=*: any
    ostor-ns:
      series:
        name=lease-watch: any
        name=memory-trim: any
        name=receipts service=0800000000000000 volume=*: any
    ostor-os:
      series:
        name=lease-watch: any
        name=memory-trim: any
        name=repair service=1000000000000000 volume=*: any
    ostor-s3gw: {series: {name=memory-trim: any}}
  ostor_job_last_success_seconds:
    ostor:
      series:
        name=memory-trim: any
        name=mount-watch: any
        name=receipts service=0800000000000000 volume=*: any
        name=repair service=1000000000000000 volume=*: any
    ostor-agentd:
      series:
        name=lease-watch service=0800000000000000: any
        name=lease-watch service=1000000000000000: any
        name=memory-trim: any
        name=memory-trim service=*: any
        name=memory-trim service=0800000000000000: any
        name=memory-trim service=1000000000000000: any
        name=receipts service=0800000000000000 volume=*: any
        name=repair service=1000000000000000 volume=*: any
    ostor-ns:
      series:
        name=lease-watch: any
        name=memory-trim: any
        name=receipts service=0800000000000000 volume=*: any
    ostor-os:
      series:
        name=lease-watch: any
        name=memory-trim: any
        name=repair service=1000000000000000 volume=*: any
    ostor-s3gw: {series: {name=memory-trim: any}}
  ostor_job_progress:
    ostor:
      series:
        name=memory-trim: any
        name=mount-watch: any
        name=receipts service=0800000000000000 volume=*: any
        name=repair service=1000000000000000 volume=*: any
    ostor-agentd:
      series:
        name=lease-watch service=0800000000000000: any
        name=lease-watch service=1000000000000000: any
        name=memory-trim: any
        name=memory-trim service=*: any
        name=memory-trim service=0800000000000000: any
        name=memory-trim service=1000000000000000: any
        name=receipts service=0800000000000000 volume=*: any
        name=repair service=1000000000000000 volume=*: any
    ostor-ns:
      series:
        name=lease-watch: any
        name=memory-trim: any
        name=receipts service=0800000000000000 volume=*: any
    ostor-os:
      series:
        name=lease-watch: any
        name=memory-trim: any
        name=repair service=1000000000000000 volume=*: any
    ostor-s3gw: {series: {name=memory-trim: any}}
  ostor_job_rounds_total:
    ostor:
      series:
        name=memory-trim: any
        name=mount-watch: any
        name=receipts service=0800000000000000 volume=*: any
        name=repair service=1000000000000000 volume=*: any
    ostor-agentd:
      series:
        name=lease-watch service=0800000000000000: any
        name=lease-watch service=1000000000000000: any
        name=memory-trim: any
        name=memory-trim service=*: any
        name=memory-trim service=0800000000000000: any
        name=memory-trim service=1000000000000000: any
        name=receipts service=0800000000000000 volume=*: any
        name=repair service=1000000000000000 volume=*: any
    ostor-ns:
      series:
        name=lease-watch: any
        name=memory-trim: any
        name=receipts service=0800000000000000 volume=*: any
    ostor-os:
      series:
        name=lease-watch: any
        name=memory-trim: any
        name=repair service=1000000000000000 volume=*: any
    ostor-s3gw: {series: {name=memory-trim: any}}
  ostor_job_running:
    ostor:
      series:
        name=memory-trim: any
        name=mount-watch: any
        name=receipts service=0800000000000000 volume=*: any
        name=repair service=1000000000000000 volume=*: any
    ostor-agentd:
      series:
        name=lease-watch service=0800000000000000: any
        name=lease-watch service=1000000000000000: any
        name=memory-trim: any
        name=memory-trim service=*: any
        name=memory-trim service=0800000000000000: any
        name=memory-trim service=1000000000000000: any
        name=receipts service=0800000000000000 volume=*: any
        name=repair service=1000000000000000 volume=*: any
    ostor-ns:
      series:
        name=lease-watch: any
        name=memory-trim: any
        name=receipts service=0800000000000000 volume=*: any
    ostor-os:
      series:
        name=lease-watch: any
        name=memory-trim: any
        name=repair service=1000000000000000 volume=*: any
    ostor-s3gw: {series: {name=memory-trim: any}}
  ostor_os_repaired_objects_total:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: "0"}
      type: counter
  ostor_s3gw_held_bytes:
    ostor ostor-agentd: {labels: [service, volume], series: {service=* volume=*: "0"}, type: gauge}
    ostor-s3gw: {labels: [volume], series: {volume=*: "0"}, type: gauge}
  ostor_s3gw_held_seconds:
    ostor ostor-agentd:
      bounds: 0.1 0.5 1 2 5 10 20 30 40 50 60 150 +Inf
      labels: [service, volume]
      series: {service=* volume=*: "0"}
      type: histogram
    ostor-s3gw:
      bounds: 0.1 0.5 1 2 5 10 20 30 40 50 60 150 +Inf
      labels: [volume]
      series: {volume=*: "0"}
      type: histogram
  ostor_s3gw_held_total:
    ostor ostor-agentd:
      labels: [outcome, service, volume]
      series:
        outcome=client_left service=* volume=*: "0"
        outcome=refused service=* volume=*: "0"
        outcome=served service=* volume=*: "0"
        outcome=timed_out service=* volume=*: "0"
      type: counter
    ostor-s3gw:
      labels: [outcome, volume]
      series:
        outcome=client_left volume=*: "0"
        outcome=refused volume=*: "0"
        outcome=served volume=*: "0"
        outcome=timed_out volume=*: "0"
      type: counter
  ostor_s3gw_outlook:
    ostor ostor-agentd:
      labels: [service, state, volume]
      series:
        service=* state=connected volume=*: "1"
        service=* state=cut_off volume=*: "0"
        service=* state=stalled volume=*: "0"
      type: gauge
    ostor-s3gw:
      labels: [state, volume]
      series: {state=connected volume=*: "1", state=cut_off volume=*: "0", state=stalled volume=*: "0"}
      type: gauge
  ostor_s3gw_unprotected_uploads_total:
    ostor ostor-agentd: {labels: [service, volume], series: {service=* volume=*: "0"}, type: counter}
    ostor-s3gw: {labels: [volume], series: {volume=*: "0"}, type: counter}
