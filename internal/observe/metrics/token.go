package metrics

import (
	"crypto/sha256"
	"crypto/subtle"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strings"

	"ostor/internal/base/stall"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/internal/text/parse"
)

// Protect returns a handler that lets only requests with the token from file reach h. The file is
// read for each request, so that it can be replaced. If file is "", Protect returns h itself, and
// logs a warning if other hosts can reach addr, the address on which h listens.
func Protect(h http.Handler, file, addr string, log *slog.Logger) (http.Handler, error) {
	if file == "" {
		if !isLoopback(addr) {
			log.Warn("metrics show names of buckets to all who reach their address: set --metrics-token",
				logkey.Addr, addr)
		}
		return h, nil
	}

	// Read the token once now, so that a wrong file stops the start. A file that hangs only gives a
	// warning.
	read := func() ([]byte, error) { return readToken(file) }
	if _, err := stall.Call(file, read); stall.Optional(log, "metrics-token", err) != nil {
		return nil, err
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		token, err := stall.Call(file, read)
		if err != nil {
			log.Error("cannot check requests for metrics", logkey.Error, err)
			http.Error(w, "the token of this server cannot be read", http.StatusServiceUnavailable)
			return
		}
		scheme, given, _ := strings.Cut(r.Header.Get("Authorization"), " ")

		// Trim the token like the file. A client that reads the same file may send its byte order
		// mark.
		given = parse.Trim(given)
		// Compare hashes, which have the same length, so that the time of the comparison reveals
		// nothing about the token.
		want := sha256.Sum256(token)
		got := sha256.Sum256([]byte(given))
		if !strings.EqualFold(scheme, "Bearer") || subtle.ConstantTimeCompare(want[:], got[:]) != 1 {
			w.Header().Set("WWW-Authenticate", "Bearer")
			http.Error(w, "metrics need the token of --metrics-token", http.StatusUnauthorized)
			return
		}
		h.ServeHTTP(w, r)
	}), nil
}

// readToken reads the token from a file, and refuses a file that all users can read. The file's
// group may read it, because systemd shows its credentials with the mode 0440, although it lets
// only the user of the service read them.
func readToken(file string) ([]byte, error) {
	info, err := os.Stat(file)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "--metrics-token")
	}
	if info.Mode().Perm()&0o007 != 0 {
		return nil, fault.New(fault.Invalid, "--metrics-token: all users of this host can read %s: chmod 600 it", file)
	}
	token, err := parse.SecretFile(file)
	return []byte(token), fault.Wrap(fault.Invalid, err, "--metrics-token")
}

// isLoopback reports whether only this host can reach an address.
func isLoopback(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return false
	}
	if host == "localhost" {
		return true
	}
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.IsLoopback()
}
