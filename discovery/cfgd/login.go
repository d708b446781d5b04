package cfgd

import (
	"crypto/rand"
	"crypto/tls"

	"github.com/xdg-go/scram"

	"ostor/discovery/configuration"
	"ostor/internal/base/passwordcost"
	"ostor/internal/fault"
)

// user is the user name in all logins, because a cluster has only one password.
const user = "ostor"

// minPassword is the minimum length of a password.
const minPassword = 8

// newPassword returns the SCRAM verifier for a password.
func newPassword(password string) (p configuration.Password, err error) {
	if len(password) < minPassword {
		return p, fault.New(fault.Invalid, "the password is too short: want %d characters or more", minPassword)
	}
	const noAuthorizationID = ""
	client, err := scram.SHA256.NewClient(user, password, noAuthorizationID)
	if err != nil {
		return p, fault.Wrap(fault.Invalid, err, "the password")
	}
	salt := make([]byte, 16)
	rand.Read(salt)
	iterations := passwordcost.Iterations
	stored, err := client.GetStoredCredentialsWithError(scram.KeyFactors{Salt: string(salt), Iters: iterations})
	return configuration.Password{Salt: salt, Iterations: iterations, StoredKey: stored.StoredKey,
		ServerKey: stored.ServerKey}, err
}

// clientLogin returns the client's side of a SCRAM login. The login is bound to the TLS connection
// c, so that nobody can relay it.
func clientLogin(password string, c tls.ConnectionState) (*scram.ClientConversation, error) {
	const noAuthorizationID = ""
	client, err := scram.SHA256.NewClient(user, password, noAuthorizationID)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "the password")
	}
	binding, err := scram.NewTLSExporterBinding(&c)
	if err != nil {
		return nil, err
	}
	return client.WithMinIterations(passwordcost.Least).NewConversationWithChannelBinding(binding), nil
}

// serverLogin returns the server's side of a SCRAM login. It demands that the login is bound to the
// TLS connection c, so that nobody can relay it.
func serverLogin(p configuration.Password, c tls.ConnectionState) (*scram.ServerConversation, error) {
	server, err := scram.SHA256.NewServer(func(name string) (s scram.StoredCredentials, err error) {
		if name != user {
			return s, fault.New(fault.Denied, "no such user")
		}
		return scram.StoredCredentials{KeyFactors: scram.KeyFactors{Salt: string(p.Salt), Iters: p.Iterations},
			StoredKey: p.StoredKey, ServerKey: p.ServerKey}, nil
	})
	if err != nil {
		return nil, err
	}
	binding, err := scram.NewTLSExporterBinding(&c)
	if err != nil {
		return nil, err
	}
	return server.NewConversationWithChannelBindingRequired(binding), nil
}
