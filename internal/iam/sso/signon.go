package sso

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"ostor/gateway/account"
	"ostor/gateway/s3"
	"ostor/gateway/webidentity"
	"ostor/internal/iam"
	"ostor/internal/observe/logkey"
)

const (
	// CallbackPath is the page of the console to which the identity provider sends the browser
	// back.
	CallbackPath = "/callback"
	// AttemptTime is how long a person may take to log in at the identity provider.
	AttemptTime = 15 * time.Minute
	// maxWaiting bounds the sign-ins that wait for the identity provider.
	maxWaiting = 64
)

// Options describe a [Service]. All fields but Dir are required.
type Options struct {
	Config   *Config
	Accounts *account.Accounts
	IAM      *iam.Service
	Logger   *slog.Logger

	// Dir stores the pending withdrawals of rights. It must be on the host's own disk, and must not
	// be shared with a gateway of another volume.
	Dir string
}

// Service signs people in.
type Service struct {
	config           *Config
	accounts         *account.Accounts
	iam              *iam.Service
	log              *slog.Logger
	identityProvider identityProvider
	waiting          chan struct{} // has an element for each sign-in that waits for the identity provider
	backlog          *backlog
}

// New returns a Service. It does not ask the identity provider. The caller must close it.
func New(o Options) *Service {
	private := webidentity.Private{Issuer: o.Config.Issuer, CAFile: o.Config.CAFile}
	s := &Service{config: o.Config, accounts: o.Accounts, iam: o.IAM, log: o.Logger,
		identityProvider: identityProvider{config: o.Config, verifier: webidentity.NewWith(nil, o.Logger, private)},
		waiting:          make(chan struct{}, maxWaiting)}
	s.startRetries(o.Dir)
	return s
}

// Name returns what people call the identity provider.
func (s *Service) Name() string { return s.config.Name }

// ConsoleURL returns the console's URL, as it is registered at the identity provider.
func (s *Service) ConsoleURL() string { return s.config.ConsoleURL }

// Attempt has the secrets of one sign-in. Only the browser that began the sign-in may present them.
// State keeps others from finishing their own sign-in in that browser. Nonce ties the ID token to
// the attempt, and without Verifier a stolen code is useless.
type Attempt struct {
	State, Nonce, Verifier string
	Expires                int64 // seconds since 1970
}

// Refusal says why a person is not signed in, in words for them. The log has the details.
type Refusal struct {
	Status int // the HTTP status of the page
	Text   string
}

// Error returns the text.
func (r *Refusal) Error() string { return r.Text }

func forbidden(format string, args ...any) error {
	return &Refusal{http.StatusForbidden, fmt.Sprintf(format, args...)}
}

var (
	// ErrNoAttempt refuses an answer of the identity provider that belongs to no sign-in which is
	// in progress in this browser.
	ErrNoAttempt = &Refusal{http.StatusBadRequest, "This sign-in has expired, or began in another browser. Try again."}

	errBusy = &Refusal{http.StatusServiceUnavailable, "Too many people wait for the identity provider. Try again."}
)

// Begin returns a new attempt, and the address of the identity provider's page for it. If again is
// set, the identity provider asks the person to log in even if it remembers them. Errors are a
// [Refusal].
func (s *Service) Begin(ctx context.Context, again bool) (a Attempt, address string, err error) {
	e, err := ask(s, func() (*endpoints, error) { return s.identityProvider.endpoints(ctx) })
	if err != nil {
		return a, "", err
	}
	a = Attempt{State: rand.Text(), Nonce: rand.Text(), Verifier: oauth2.GenerateVerifier(),
		Expires: time.Now().Add(AttemptTime).Unix()}
	options := []oauth2.AuthCodeOption{oidc.Nonce(a.Nonce), oauth2.S256ChallengeOption(a.Verifier)}
	if again {
		options = append(options, oauth2.SetAuthURLParam("prompt", "login"))
	}
	return a, e.oauth.AuthCodeURL(a.State, options...), nil
}

// Finish completes a sign-in, and returns the temporary key of the new session. answer is the query
// with which the identity provider sent the browser back. Errors are a [Refusal].
func (s *Service) Finish(ctx context.Context, a Attempt, answer url.Values) (key account.Temporary, err error) {
	who, err := s.identify(ctx, a, answer)
	if err != nil {
		return key, err
	}
	log := s.log.With("subject", who.text("sub"), "name", s.config.nameOf(who))
	user, err := s.admit(ctx, who)
	if err == nil {
		key, err = s.accounts.CreateSession(ctx, account.NewSession{User: user, Duration: s.config.SessionTime,
			SignedIn: true,
			Web:      s3.WebIdentity{Issuer: s.config.Issuer, Subject: who.text("sub"), Audience: s.config.ClientID}})
	}
	if err == nil {
		log.Info("sign-on: signed in", "user", user.String())
		return key, nil
	}

	// The log gets the reason. The person sees it only if it is a Refusal, which is written for
	// them.
	log.Warn("sign-on: refused", "claims", s.config.shownClaims(who), logkey.Error, err)
	if _, ok := errors.AsType[*Refusal](err); !ok {
		err = &Refusal{http.StatusServiceUnavailable,
			"Your user could not be set up. Ask the operator: the gateway's log has the reason."}
	}
	return key, err
}

// identify checks the identity provider's answer to an attempt, and returns the claims of the
// person.
func (s *Service) identify(ctx context.Context, a Attempt, answer url.Values) (person, error) {
	switch {
	case answer.Get("state") != a.State || time.Now().Unix() >= a.Expires:
		return nil, ErrNoAttempt
	case answer.Has("iss") && !webidentity.SameIssuer(answer.Get("iss"), s.config.Issuer): // RFC 9207
		return nil, forbidden("The answer is from another identity provider.")
	case answer.Get("code") == "":
		return nil, forbidden("The identity provider did not sign you in: %.200s",
			cmp.Or(answer.Get("error_description"), answer.Get("error"), "it sent no code"))
	}
	return ask(s, func() (person, error) { return s.identityProvider.identify(ctx, a, answer.Get("code")) })
}

// ask calls question, which sends requests to the identity provider, unless too many sign-ins wait
// for the provider already. If question fails, its error goes only to the log, and the caller gets
// a general [Refusal], because anybody can begin a sign-in.
func ask[T any](s *Service, question func() (T, error)) (none T, _ error) {
	// Take one of the maxWaiting places in s.waiting, without waiting for one.
	select {
	case s.waiting <- struct{}{}:
		defer func() { <-s.waiting }()
	default:
		return none, errBusy
	}
	answer, err := question()
	if err != nil {
		s.log.Warn("sign-on: the identity provider failed", "issuer", s.config.Issuer, logkey.Error, err)
		return none, &Refusal{http.StatusServiceUnavailable, "The identity provider gave no valid answer. " +
			"Try again later, or sign in with keys. The gateway's log has the reason."}
	}
	return answer, nil
}
