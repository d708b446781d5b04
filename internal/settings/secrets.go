package settings

import (
	"os"
	"path/filepath"
	"strings"
)

// Hiding says which part of a value is secret.
type Hiding int

// The parts that can be secret. The user and the query of a URL are secret in each setting.
const (
	// HideValue is for a password or a token.
	HideValue Hiding = iota + 1
	// HideUnlessFile is for the file of a secret. By mistake it may be the secret itself.
	HideUnlessFile
	// HideCredentials is for a URL, which people may write without its scheme.
	HideCredentials
	// HidePath is for a URL whose path can be a token.
	HidePath
)

// Hidden stands in the place of a secret.
const Hidden = "(hidden)"

// IsSecret reports whether the setting is a secret, or names the file of one.
func (s *Setting) IsSecret() bool { return s.Hide == HideValue || s.Hide == HideUnlessFile }

// Shown returns what may be shown of a value.
func (s *Setting) Shown(text string) string {
	switch {
	case text == "":
		return text
	case s.Hide == HideValue:
		return Hidden
	case filepath.IsAbs(text):
		return text
	case s.Hide == HideUnlessFile && !exists(text):
		return Hidden
	case s.Hide == HideCredentials, s.Hide == HidePath, strings.Contains(text, "://"):
		return withoutCredentials(text, s.Hide == HidePath)
	}
	return text
}

// HasCredentials reports whether a value is a URL with a user or a query.
func HasCredentials(text string) bool {
	return strings.Contains(text, "://") && withoutCredentials(text, false) != text
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// withoutCredentials hides the user, the query and perhaps the path of a URL. It does not use
// package url, which takes a password with a slash for a port and a path.
func withoutCredentials(url string, hidePath bool) string {
	shown := ""
	if at := strings.Index(url, "://"); at >= 0 && !strings.ContainsAny(url[:at], ":/?#@") {
		shown, url = url[:at+3], url[at+3:]
	}
	if at := strings.LastIndex(url, "@"); at >= 0 {
		if strings.ContainsAny(url[:at], "/?#") { // nobody can tell which part is the host
			return shown + Hidden
		}
		shown = shown + Hidden + "@"
		url = url[at+1:]
	}
	ends := "?#"
	if hidePath {
		ends += "/"
	}
	if at := strings.IndexAny(url, ends); at >= 0 && at < len(url)-1 {
		url = url[:at+1] + Hidden
	}
	return shown + url
}
