# Written by make record RELEASE=0.4.0.
# This file has only what differs from 0.3.0.
GET /account/member?name=app: (removed)
GET /account/members: (removed)
GET /account/role?name=deploy: {reply: 200 text/html}
GET /account/roles: {reply: 200 text/html}
GET /account/user?name=app: {reply: 200 text/html}
GET /account/users: {reply: 200 text/html}
GET /admin/accounts: {reply: 200 text/html}
GET /admin/accounts/{account}: {reply: 200 text/html}
GET /admin/backups: {reply: 200 text/html}
GET /admin/groups: (removed)
GET /admin/groups/{group}: (removed)
GET /admin/operator-groups: {reply: 200 text/html}
GET /admin/operator-groups/{group}: {reply: 200 text/html}
GET /admin/users: (removed)
GET /admin/users/{user}: (removed)
