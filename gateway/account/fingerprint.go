package account

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"ostor/internal/observe/redact"
)

// The logs do not show an access key that is unknown, because it may be a secret key. But the
// operator must be able to find what was tried with a key after it was deleted.

// IsMadeByOstor reports whether a text has the form of the permanent or temporary access keys that
// ostor makes. No secret key that ostor makes has that form, so logs may show it.
func IsMadeByOstor(accessKey string) bool {
	rest, isTemporary := strings.CutPrefix(accessKey, TemporaryPrefix)
	if isTemporary {
		return len(rest) == temporaryBytes && strings.Trim(rest, suffixAlphabet) == ""
	}
	return IsGenerated(accessKey)
}

// ShownKey returns an access key that nobody may have, as an error or a log may show it.
func ShownKey(accessKey string) string {
	if IsMadeByOstor(accessKey) {
		return accessKey
	}
	return redact.UnknownKey(accessKey)
}

// Fingerprints returns texts by which a search recognizes an access key: one for each cluster key,
// the newest last. Whoever has only the log cannot use them to test guesses at a secret.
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
