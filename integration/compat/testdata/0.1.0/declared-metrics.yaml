# Written by make record RELEASE=0.1.0.
ostor_req_server_err_total: counter{operation}
ostor_s3gw_bucket_bytes_total: '{bucket,direction}'
ostor_s3gw_bucket_cache_total: counter{event}
ostor_s3gw_bucket_req_total: '{bucket,kind}'
ostor_s3gw_get_req_latency_ms: histogram{}
ostor_s3gw_in_bytes_total: counter{}
ostor_s3gw_in_flight: gauge{}
ostor_s3gw_out_bytes_total: counter{}
ostor_s3gw_panics_total: counter{}
ostor_s3gw_req_cancelled_total: counter{}
ostor_s3gw_req_latency_ms: histogram{operation}
ostor_s3gw_req_total: counter{operation,class}
ostor_s3gw_shed_total: counter{}
ostor_s3gw_user_bytes_total: '{user,direction}'
ostor_s3gw_user_req_total: '{user,kind}'
