# Written by make record RELEASE=0.4.0.
# This file has only what differs from 0.3.0.
ostor-agentd.service:
  - EnvironmentFile=/run/%N.env
  - EnvironmentFile=/etc/ostor/backup.env
  - EnvironmentFile=/etc/ostor/agentd.env
  - StateDirectory=ostor
  - LogsDirectory=ostor
  - WantedBy=multi-user.target
ostor.service:
  - EnvironmentFile=/run/%N.env
  - EnvironmentFile=/etc/ostor/backup.env
  - StateDirectory=ostor
  - LogsDirectory=ostor
  - WantedBy=multi-user.target
