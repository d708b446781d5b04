# Written by make record RELEASE=0.2.0.
# This file has only what differs from 0.1.0.
ostor-agentd.service:
  - EnvironmentFile=/etc/ostor/agentd.env
  - StateDirectory=ostor
  - LogsDirectory=ostor
  - WantedBy=multi-user.target
ostor-backup.service: [StateDirectory=ostor]
ostor-backup.timer: [WantedBy=timers.target]
ostor-cfgd.service: [StateDirectory=ostor, WantedBy=multi-user.target]
ostor.service: [StateDirectory=ostor, LogsDirectory=ostor, WantedBy=multi-user.target]
