# Written by make record RELEASE=0.5.0.
# This file has only what differs from 0.4.0.
ostor_backup_failing_repositories: '{}'
ostor_backup_only_names: '{}'
ostor_backup_verified_time_seconds: '{}'
ostor_certificate_lifetime_seconds: '{}'
ostor_cluster_key_missing: '{}'
ostor_s3gw_sender_bytes_total: '{sender,direction}'
ostor_s3gw_sender_req_total: '{sender,kind}'
