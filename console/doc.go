// Package console is the web console: pages to browse buckets, upload, share and manage.
//
// Pages are made on the server from the templates in pages/. static/hx.js puts them, or parts of
// them, into the open document, and static/console.js has dialogs and uploads. Nothing is loaded
// from other servers.
//
// # Guarantees
//
//   - The console has no rights of its own. Each page sends S3 and management requests through the
//     gateway, signed with the key of its user. So quotas, policies, logs and limits apply as
//     for any other client, including rules on the client's address. The pages of a customer's
//     account run their transactions through the gateway in the same way (account.go). Only an
//     administrator can open them in another account.
//   - An administrator with a role or a policy is offered only what they may do (rights.go).
//   - The console does not judge health. It shows the state and the problems that the management
//     API reports, and no other text that says that something is wrong with a server.
//   - Secret keys stay on the server. The cookie of a session names the access key, and is
//     encrypted. The browser gets presigned URLs for uploads and share links.
//   - A session ends after [SessionTime], when its key is revoked or its user is disabled, and when
//     the user signs out. After a single sign-on its key is a temporary one (signon.go).
//   - Content of customers never runs on the origin of the console. Pages show it as escaped text,
//     and downloads and previews have headers that forbid it (content.go).
//   - A user who may not list a bucket is shown only the folders that policies spell out for
//     them, and in which they may list or upload (folders.go).
//   - An upload replaces an object only if the user has agreed. S3 checks that with the write.
//   - A move replaces no object, and deletes only what it has copied (move_object.go).
//   - The form for anonymous access changes only what its rule is about (anonymous_policy.go).
//   - Other origins can't send requests with the user's cookie (origin.go).
//   - The browser needs only the address of the console, under any name, port and path (root.go).
//     Only share links lead to the S3 endpoint, and they say when that is in doubt (endpoint.go).
//
// The pages about the cluster send their requests concurrently, and wait for these goroutines. The
// package has no locks. The server stores nothing about a session except a sign-out, so every
// gateway can serve every session.
package console
