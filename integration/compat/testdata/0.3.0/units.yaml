# Written by make record RELEASE=0.3.0.
# This file has only what differs from 0.2.0.
ostor-backup-continuous.service:
  - EnvironmentFile=/etc/ostor/backup.env
  - StateDirectory=ostor
  - WantedBy=multi-user.target
ostor-backup-verify.service: [EnvironmentFile=/etc/ostor/backup.env, StateDirectory=ostor]
ostor-backup-verify.timer: [WantedBy=timers.target]
ostor-backup.service: [EnvironmentFile=/etc/ostor/backup.env, StateDirectory=ostor]
