package parse

import (
	"slices"
	"strings"
)

// Rate reads a rate such as 100MB/s, and returns it in bytes a second. It returns 0 for "auto" or
// an empty text, and -1 for no limit. A bare number is in MiB a second.
func Rate(text string) (int64, error) {
	switch word := strings.ToLower(Trim(text)); {
	case word == "" || word == "auto":
		return 0, nil
	case word == "unlimited" || IsOff(word):
		return -1, nil
	}
	bytes, err := Size(strings.TrimSuffix(Trim(text), "/s"), MiB)
	if err == nil && bytes == 0 {
		return -1, nil // a rate of 0 also means no limit
	}
	return bytes, err
}

// IsOff reports whether a text switches something off.
func IsOff(text string) bool {
	return slices.Contains([]string{"false", "no", "off", "0", "none", "never"}, strings.ToLower(Trim(text)))
}
