# Written by make record RELEASE=0.3.0.
# This file has only what differs from 0.2.0.
GET /: (removed)
GET /account/group?name=team: {reply: 200 text/html}
GET /account/groups: {reply: 200 text/html}
GET /account/keys: {reply: 200 text/html}
GET /account/member?name=app: {reply: 200 text/html}
GET /account/members: {reply: 200 text/html}
GET /account/policies: {reply: 200 text/html}
GET /account/policy?name=aws:readonly: {reply: 200 text/html}
GET /admin/jobs: {reply: 200 text/html}
GET /buckets/{bucket}/access: {reply: 200 text/html}
GET /buckets/{bucket}/destinations: {reply: 200 text/html}
GET /buckets/{bucket}/download?key=key.txt: {reply: 200 application/octet-stream}
GET /buckets/{bucket}/preview?key=key.png: {reply: 200 image/png}
GET /buckets/{bucket}/uploads: {reply: 200 text/html}
