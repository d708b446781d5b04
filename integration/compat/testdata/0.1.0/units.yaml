# Written by make record RELEASE=0.1.0.
ostor-agentd.service:
  - EnvironmentFile=/etc/ostor/agentd.env
  - StateDirectory=ostor
  - WantedBy=multi-user.target
