package settings

import (
	"os"
	"path/filepath"
	"strings"
)

// Hiding says which part of a value is secret.
type Hiding int

// The ways to hide a value. In every setting, the user and the query of a URL are hidden too.
const (
	// HideValue is for a password or a token.
	HideValue Hiding = iota + 1
	// HideUnlessFile is for the name of a file with a secret. The value is hidden if it is a
	// relative path that does not exist, because somebody may have written the secret itself there.
	HideUnlessFile
	// HideCredentials is for a URL. It hides the user and the query even if the URL lacks its
	// scheme.
	HideCredentials
	// HidePath is like HideCredentials, but also hides the URL's path, which can be a token.
	HidePath
)

// Hidden is the text that is shown in place of a secret.
const Hidden = "(hidden)"

// IsSecret reports whether the setting is a secret, or names a file with a secret.
func (s *Setting) IsSecret() bool { return s.Hide == HideValue || s.Hide == HideUnlessFile }

// Shown returns a value for display, with its secret parts hidden.
func (s *Setting) Shown(text string) string {
	switch {
	case text == "":
		return text
	case s.Hide == HideValue:
		return Hidden
	// An absolute path names a file, and is no secret itself.
	case filepath.IsAbs(text):
		return text
	// The setting should name a file, but somebody may have written the secret itself.
	case s.Hide == HideUnlessFile && !exists(text):
		return Hidden
	case s.Hide == HideCredentials, s.Hide == HidePath, strings.Contains(text, "://"):
		return withoutCredentials(text, s.Hide == HidePath)
	}
	return text
}

// HasCredentials reports whether a value is a URL with a user or a query.
func HasCredentials(text string) bool {
	const hidePath = false
	return strings.Contains(text, "://") && withoutCredentials(text, hidePath) != text
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// withoutCredentials hides the user and the query of a URL. With hidePath, it hides the path too.
// It does not use package url, which would mistake a password with a slash for a port and a path.
func withoutCredentials(url string, hidePath bool) string {
	// Cut the scheme and the user off url, and collect them in the variable "shown", with the user
	// hidden.
	shown := ""
	if at := strings.Index(url, "://"); at >= 0 && !strings.ContainsAny(url[:at], ":/?#@") {
		schemeEnd := at + len("://")
		shown = url[:schemeEnd]
		url = url[schemeEnd:]
	}
	if at := strings.LastIndex(url, "@"); at >= 0 {
		// With one of these characters before the @, it is unclear which part is the host. Hide
		// everything then.
		if strings.ContainsAny(url[:at], "/?#") {
			return shown + Hidden
		}
		shown += Hidden + "@"
		url = url[at+1:]
	}

	// Hide everything after the character that begins the query, the fragment or a secret path.
	ends := "?#"
	if hidePath {
		ends += "/"
	}
	if at := strings.IndexAny(url, ends); at >= 0 && at < len(url)-1 {
		url = url[:at+1] + Hidden
	}
	return shown + url
}
