package miniodefaults

import (
	"bytes"
	"context"
	"net/http"
	"strings"

	"ostor/internal/fault"
	"ostor/internal/iam/minioapi/envelope"
	"ostor/internal/s3client"
	"ostor/migrate"
)

// minioOwner is the owner id that every MinIO puts into its lists of buckets. It identifies a MinIO
// even behind a proxy that replaces the header Server.
const minioOwner = "<ID>02d6176db174dc93cb1b899f7c6078f08654445fe8cf1b6ce98d8855f66bdbf4</ID>"

// OfServer asks a running server after what time it removes unfinished uploads. It sends MinIO's
// admin call only if the server is a MinIO. A server that does not answer counts as no MinIO; the
// copy of the objects reports that error later.
func OfServer(ctx context.Context, s *migrate.Store) (e Expiry, isMinIO bool) {
	list, err := get(ctx, s, "/")
	if err != nil {
		return Expiry{}, false
	}
	// A proxy can replace the header Server. MinIO then still shows by the owner in its list of
	// buckets.
	if !strings.HasPrefix(list.server, "MinIO") && !bytes.Contains(list.body, []byte(minioOwner)) {
		return Expiry{}, false
	}
	text, err := readAPISettings(ctx, s)
	if err != nil {
		return Expiry{Doubt: "MinIO's expiry is unknown, because " + err.Error()}, true
	}
	return expiryIn(text), true
}

// readAPISettings returns what `mc admin config get ALIAS api` prints.
func readAPISettings(ctx context.Context, s *migrate.Store) (string, error) {
	r, err := get(ctx, s, "/minio/admin/v3/get-config-kv?key=api")
	switch {
	case err != nil:
		return "", fault.Wrap(fault.Unavailable, err, "its settings cannot be read")
	case r.status == http.StatusForbidden:
		return "", fault.New(fault.Denied, "the key of the source lacks admin:ConfigUpdate")
	case r.status != http.StatusOK:
		return "", fault.New(fault.Unavailable, "its admin API answers with the status %d", r.status)
	}
	keys, err := s.Keys(ctx)
	if err != nil {
		return "", err
	}
	text, err := envelope.Open(keys.SecretKey, r.body)
	return string(text), fault.Wrap(fault.Invalid, err, "its settings cannot be decrypted")
}

// expiryIn finds the expiry in MinIO's listing of its settings. The listing has the stored values,
// and above them, as comments, the environment variables that are set.
func expiryIn(settings string) Expiry {
	var variable, stored string
	for word := range strings.FieldsSeq(settings) {
		switch name, value, _ := strings.Cut(word, "="); name {
		case "MINIO_" + ExpiryVariable:
			variable = value
		case "stale_uploads_expiry":
			stored = strings.Trim(value, `"`)
		}
	}
	return ExpiryOf(variable, stored)
}

// reply is what get keeps of an HTTP response. server is its header Server.
type reply struct {
	status int
	server string
	body   []byte
}

// get sends a signed GET for target, a path with its query, to a store. A status of failure is no
// error.
func get(ctx context.Context, s *migrate.Store, target string) (reply, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, target, http.NoBody)
	if err != nil {
		return reply{}, err
	}
	r, err := s.Forward(request)
	if err != nil {
		return reply{}, err
	}
	defer r.Body.Close()
	body, err := s3client.ReadText(r)
	return reply{status: r.StatusCode, server: r.Header.Get("Server"), body: body}, err
}
