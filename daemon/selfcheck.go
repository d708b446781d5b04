package daemon

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io/fs"
	"net"
	"slices"
	"strings"
	"syscall"
	"time"

	"ostor/internal/fault"
)

// exitUsage is the exit code for wrong settings. systemd does not restart the agent after this
// code, so the error appears only once in the log.
const exitUsage = 2

// settingsError is an error that gives the process the exit code exitUsage.
type settingsError struct{ error }

func (e settingsError) Unwrap() error { return e.error }
func (e settingsError) ExitCode() int { return exitUsage }

// permanentErrors are the errors of file operations that do not go away by themselves.
var permanentErrors = []error{syscall.EACCES, syscall.EISDIR, syscall.ENOTDIR, syscall.ELOOP, syscall.ENAMETOOLONG}

// wrongSettings gives err the exit code exitUsage if it will stay until somebody changes the
// settings, a file that they name, or the mount. It returns other errors as they are. A missing
// file or an I/O error does not count as a wrong setting, because the file's mount, or the program
// that writes the file, may just be late.
func wrongSettings(err error) error {
	if file, ok := errors.AsType[*fs.PathError](err); ok && !slices.Contains(permanentErrors, file.Err) {
		return err
	}
	if errors.Is(err, fault.Invalid) || errors.Is(err, fault.NotSupported) {
		return settingsError{err}
	}
	return err
}

// checkCertificate checks that other hosts will accept this host's certificate when they call it at
// address. Without this check, services would start although nobody could call them.
func checkCertificate(security *tls.Config, address string) error {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return fault.New(fault.Invalid, "--rpc is %q: want unix or host:port", address)
	}
	isAllAddresses := host == "" || net.ParseIP(host).IsUnspecified()
	if isAllAddresses {
		return fault.New(fault.Invalid, "--rpc %s stands for all addresses, so other hosts don't learn where to call: "+
			"name the internal address of this host", address)
	}
	cert, err := x509.ParseCertificate(security.Certificates[0].Certificate[0])
	if err != nil {
		return fault.Wrap(fault.Invalid, err, "--tls-cert")
	}
	if cert.VerifyHostname(host) != nil {
		return fault.New(
			fault.Invalid,
			"--tls-cert is for %s, but other hosts call this one at %s: make a certificate "+
				"with this address, or add the host with ostor ctl add-host, which makes one",
			namesOf(cert),
			host,
		)
	}
	if now := time.Now(); now.Before(cert.NotBefore) {
		return fault.New(
			fault.Unavailable,
			"--tls-cert is valid from %s, and the clock of this host says %s: is it right?",
			cert.NotBefore.Format(time.DateTime),
			now.Format(time.DateTime),
		)
	}

	// Verify the chain for both uses, because a host is a server and a client.
	intermediates := x509.NewCertPool()
	for _, der := range security.Certificates[0].Certificate[1:] {
		if c, err := x509.ParseCertificate(der); err == nil {
			intermediates.AddCert(c)
		}
	}
	for _, use := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		if _, err := cert.Verify(x509.VerifyOptions{Roots: security.RootCAs, Intermediates: intermediates,
			KeyUsages: []x509.ExtKeyUsage{use}}); err != nil {
			return fault.Wrap(
				fault.Invalid,
				err,
				"other hosts refuse --tls-cert (valid from %s to %s; it must be signed by "+
					"--tls-ca, for servers and clients)",
				cert.NotBefore.Format(time.DateOnly),
				cert.NotAfter.Format(time.DateOnly),
			)
		}
	}
	return nil
}

// namesOf returns the names and addresses of a certificate, for people.
func namesOf(cert *x509.Certificate) string {
	names := slices.Clone(cert.DNSNames)
	for _, ip := range cert.IPAddresses {
		names = append(names, ip.String())
	}
	if len(names) == 0 {
		return "no address"
	}
	return strings.Join(names, ", ")
}
