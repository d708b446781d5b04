package account

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"ostor/internal/observe/redact"
)

// The logs do not show an unknown access key, because a client may have sent its secret key by
// mistake. But the operator must be able to find the requests that were sent with a deleted key. So
// logs show the keys that cannot be secrets, and a fingerprint of the others.

// IsMadeByOstor reports whether a text has the form of the permanent or temporary access keys that
// ostor makes. No secret key that ostor makes has that form, so logs may show it.
func IsMadeByOstor(accessKey string) bool {
	rest, isTemporary := strings.CutPrefix(accessKey, TemporaryPrefix)
	if isTemporary {
		return len(rest) == temporaryBytes && strings.Trim(rest, suffixAlphabet) == ""
	}
	return IsGenerated(accessKey)
}

// ShownKey returns the form in which an error or a log may show a possibly unknown access key. It
// redacts the key unless it has the form of ostor's own access keys.
func ShownKey(accessKey string) string {
	if IsMadeByOstor(accessKey) {
		return accessKey
	}
	return redact.UnknownKey(accessKey)
}

// Fingerprints returns keyed hashes by which a search of the logs recognizes an access key. There
// is one for each cluster key, the newest last. Somebody who has only the log cannot use them to
// test guesses at a secret.
func (a *Accounts) Fingerprints(accessKey string) []string {
	keys, _ := a.sealer.current()
	all := make([]string, len(keys))
	for i, key := range keys {
		mac := hmac.New(sha256.New, key.logs)
		mac.Write([]byte(accessKey))
		all[i] = hex.EncodeToString(mac.Sum(nil)[:8])
	}
	return all
}
