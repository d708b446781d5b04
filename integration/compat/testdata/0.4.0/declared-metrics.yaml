# Written by make record RELEASE=0.4.0.
# This file has only what differs from 0.3.0.
ostor_repair_time_seconds: '{}'
ostor_repaired_objects: '{}'
ostor_req_server_err_total: counter{operation}
ostor_s3gw_bucket_bytes_total: '{bucket,direction}'
ostor_s3gw_bucket_req_total: '{bucket,kind}'
ostor_s3gw_held_bytes: '{}'
ostor_s3gw_held_requests: '{waits_for}'
ostor_s3gw_held_seconds: histogram{}
ostor_s3gw_held_total: counter{outcome}
ostor_s3gw_in_bytes_total: counter{}
ostor_s3gw_out_bytes_total: counter{}
ostor_s3gw_outlook: '{}'
ostor_s3gw_req_latency_ms: histogram{operation}
ostor_s3gw_req_total: counter{operation,class}
ostor_s3gw_unprotected_uploads_total: counter{}
ostor_s3gw_user_bytes_total: '{user,direction}'
ostor_s3gw_user_req_total: '{user,kind}'
ostor_unrepairable_objects: '{}'
