package s3client

import (
	"errors"
	"net/http"
	"regexp"
	"strings"
)

// Cause says what a refusal means, independent of the server's own codes and words.
type Cause int

// These are the causes that ostor tells apart.
const (
	Other       Cause = iota // none of the causes below; see the error code
	Failing                  // the server or the network has a temporary failure
	Throttled                // the server wants fewer requests
	Conflict                 // another operation on the bucket or the key is in progress
	Full                     // a quota or a storage cap is reached, or a disk is full
	Capped                   // a cap on downloads or requests is reached; removing objects does not help
	Archived                 // the object must be restored before it can be read
	WrongRegion              // the request is signed for another region
	WrongClock               // the clocks of client and server differ too much
)

var causes = map[string]Cause{
	"RequestTimeout": Failing, "IncompleteBody": Failing, "ClientDisconnected": Failing,
	"KMS.KMSInternalException": Failing, "KMS.DependencyTimeoutException": Failing,
	// Wasabi sends ConnectionClosed with the status 410.
	"KMS.KeyUnavailableException": Failing, "ConnectionClosed": Failing,

	"SlowDown": Throttled, "Throttling": Throttled, "ThrottlingException": Throttled,
	"RequestLimitExceeded": Throttled, "KMS.ThrottlingException": Throttled,
	"RequestRateLimitExceeded": Throttled, // Wasabi sends this code with 403

	"OperationAborted": Conflict, "ConditionalRequestConflict": Conflict,
	"InvalidObjectState": Archived, "RequestTimeTooSkewed": WrongClock,
	"PermanentRedirect": WrongRegion, "IllegalLocationConstraintException": WrongRegion,
}

// These patterns recognise a limit that was reached. Backblaze B2 and Garage answer AccessDenied,
// and name their limits only in the message. A message can also quote a bucket or a key, so the
// patterns for messages need more than a single word such as "quota".
var (
	fullCode    = regexp.MustCompile(`(?i)quota|storage_?(full|limit|cap)`)
	fullMessage = regexp.MustCompile(`(?i)storage (cap|limit) exceeded|quota (is |has been )?(reached|exceeded)|` +
		`(exceed|surpass)\w* (\w+ ){0,3}(quota|storage limit)`)
	otherCap = regexp.MustCompile(`(?i)cap[ _]exceeded|bandwidth ?limit`)
)

// Cause returns what the refusal means.
func (e *Refusal) Cause() Cause {
	if known, ok := causes[e.Code]; ok {
		return known
	}
	message := e.Message
	// Ignore Amazon's message for a missing right. It quotes the user and the key, whose names
	// could match the patterns for limits.
	if strings.Contains(message, " is not authorized to perform: ") {
		message = ""
	}
	full := fullCode.MatchString(e.Code) || fullMessage.MatchString(message)
	reads := e.Method == http.MethodGet || e.Method == http.MethodHead
	// Another region in the reply counts as the cause only for a status up to 403, such as a
	// redirect or a bad request.
	namesOtherRegion := e.Region != "" && e.Region != e.signedFor && e.Status <= http.StatusForbidden
	blamesRegion := e.Code == "AuthorizationHeaderMalformed" && strings.Contains(e.Message, "region")
	switch {
	case e.Status == http.StatusTooManyRequests:
		return Throttled
		// Full storage refuses only writes. A read that meets a limit has reached a cap on
		// downloads.
	case e.Status == http.StatusInsufficientStorage, full && !reads:
		return Full
	case full, otherCap.MatchString(e.Code + " " + message):
		return Capped
	case e.Status == http.StatusServiceUnavailable:
		return Throttled
	case e.Status == http.StatusNotImplemented:
		return Other
	case e.Status >= http.StatusInternalServerError, e.Status == http.StatusRequestTimeout,
		e.Status == http.StatusTooEarly:
		return Failing
	case namesOtherRegion, blamesRegion:
		return WrongRegion
	}
	return Other
}

// CauseOf returns the cause of a refusal, and Other for other errors.
func CauseOf(err error) Cause {
	if e, ok := errors.AsType[*Refusal](err); ok {
		return e.Cause()
	}
	return Other
}

// IsForbidden reports whether a server has accepted the keys, but denies them the request.
func IsForbidden(err error) bool {
	return HasStatus(err, http.StatusForbidden) && CauseOf(err) == Other &&
		!HasCode(err, "InvalidAccessKeyId", "SignatureDoesNotMatch")
}

// Passes reports whether the cause is temporary, so that a retry can succeed soon without any
// change by the user.
func (c Cause) Passes() bool { return c == Failing || c == Throttled || c == Conflict }

// Advice says what the user can do about the refusal. It is empty if there is nothing to add.
func (e *Refusal) Advice() string {
	if e.RetryAfter > MaxWait {
		return "the server asks for a pause of more than " + maxWaitText + ": ask its operator why"
	}
	switch e.Cause() {
	case Conflict:
		return "another operation on the bucket or the key is in progress: try again later"
	case Full:
		return "raise the quota or the storage cap at that server, or free space there"
	case Capped:
		return "raise the cap on downloads or requests at the provider, or wait until it is reset"
	case Archived:
		return "the object is archived: restore it at the provider first, as with aws s3api restore-object"
	case WrongRegion:
		if e.Region != "" {
			return "set the region to " + e.Region
		}
		return "set the region and the endpoint of the bucket"
	case WrongClock:
		return "the clocks of this host and of the server differ: synchronise them"
	}
	return ""
}
