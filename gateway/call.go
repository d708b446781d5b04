package gateway

import "net/http"

// call is one request on its way through the gateway. It belongs to the goroutine of the request.
//
// Each step of a request (see the package comment) keeps its state in one field, whose type is
// declared in the file of that step. The fields stand in the order of the steps. Three of them are
// embedded, because nearly every later step reads them.
type call struct {
	// Gateway.answer sets these fields before the first step, and all steps read them. r points to
	// req, a copy of the request. The Body of that copy reads through the field "body". net/http
	// keeps the original.
	g   *Gateway
	id  string
	w   *response
	r   *http.Request
	req http.Request

	// Routing finds what the request asks for. All later steps read it.
	routeState

	// Admission keeps the request's permit in the fair queue, and gives it back at the end. The
	// body, the reply and long handlers pause the permit while they wait.
	admission admissionState

	// Authentication finds who has sent the request. All later steps read it.
	senderState

	// The bucket step finds the record of the bucket, and authorisation decodes its settings. The
	// limits, the handler and the logs read both.
	bucketState

	// Authorisation decides whether the request is allowed. If the answer depends on the object or
	// the upload, the handler finishes the decision. The limits and the logs read the decision.
	rights rightsState

	// The CORS step decides whether web pages of other origins may read the reply. Only that step
	// reads this result, when the headers of the reply are set.
	cors corsResult

	// The limits count the request against rates and quotas. The metrics and the log ask whether a
	// limit has refused it.
	limits limitState

	// The body step verifies the body, and keeps the parts that are read more than once. Policies
	// and the handler read the body through this field, and the logs read how much has arrived.
	body bodyState

	// Authorisation records here whether the request writes a replica or an import, and the parser
	// of ACLs records grantees with an e-mail address. Handlers that store versions and ACLs read
	// both.
	write writeState

	// Any step may add headers for the reply here. They are set again after a failed attempt.
	headers headerState

	// The step that sends an error records how the request has ended. Admission, the quotas and the
	// logs read this result at the end.
	result resultState

	// Gateway.answer begins the trace, and the handler adds facts such as the size of the object.
	// The last step writes these facts to the logs and traces.
	record recordState
}
