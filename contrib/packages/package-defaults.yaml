# The package has chosen these settings when it was first installed. Those in ostor.yaml win.

# Keep an access log in /var/log/ostor, which ostor trace --since searches.
access-log-size: 1GiB
