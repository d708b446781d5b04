package s3

import (
	"bytes"
	"errors"
	"strings"
)

// ACL is the access control policy document of a reply.
type ACL struct {
	Owner  Owner
	Grants []Grant
}

// Grant is one grant of a reply. The grantee is a group when URI is set, and otherwise a user.
type Grant struct {
	Owner      Owner
	URI        string
	Permission string
}

const schemaInstance = "http://www.w3.org/2001/XMLSchema-instance"

// Write writes the document.
func (a *ACL) Write(x *XML) {
	x.Begin("AccessControlPolicy")
	x.Owner("Owner", a.Owner)
	x.grants("AccessControlList", a.Grants)
	x.Close("AccessControlPolicy")
}

// grants writes an element with the given name that has a Grant element for each grant.
func (x *XML) grants(name string, grants []Grant) {
	x.Open(name)
	for i := range grants {
		g := &grants[i]
		x.Open("Grant")
		if g.URI != "" {
			x.b = append(x.b, `<Grantee xmlns:xsi="`+schemaInstance+`" xsi:type="Group">`...)
			x.Text("URI", g.URI)
		} else {
			x.b = append(x.b, `<Grantee xmlns:xsi="`+schemaInstance+`" xsi:type="CanonicalUser">`...)
			x.Text("ID", g.Owner.ID)
			x.Optional("DisplayName", g.Owner.DisplayName)
		}
		x.Close("Grantee")
		x.Text("Permission", g.Permission)
		x.Close("Grant")
	}
	x.Close(name)
}

// GivenACL is the access control policy document of a request.
type GivenACL struct {
	OwnerID string // empty if the document names no owner
	Grants  []GivenGrant
}

// GivenGrant is one grant of a GivenACL. Exactly one of ID, Email and URI is set.
type GivenGrant struct {
	ID, Email, URI string
	Permission     string
}

// grantsXML is a list of grants in the document of a request, as encoding/xml decodes it.
type grantsXML struct {
	Grants []struct {
		Grantee struct {
			Type  string `xml:"http://www.w3.org/2001/XMLSchema-instance type,attr"`
			ID    string `xml:"ID"`
			Email string `xml:"EmailAddress"`
			URI   string `xml:"URI"`
		} `xml:"Grantee"`
		Permission string `xml:"Permission"`
	} `xml:"Grant"`
}

// parse returns the grants. ok is false unless each grantee has exactly one of ID, EmailAddress and
// URI. It is also false if a grantee has an xsi:type that does not fit that element.
func (in *grantsXML) parse() (out []GivenGrant, ok bool) {
	for i := range in.Grants {
		g := &in.Grants[i]
		grant := GivenGrant{ID: g.Grantee.ID, Email: g.Grantee.Email, URI: g.Grantee.URI, Permission: g.Permission}
		// Derive the xsi:type from the one element that names the grantee.
		kind := ""
		for _, f := range []struct{ value, kind string }{
			{grant.ID, "CanonicalUser"}, {grant.Email, "AmazonCustomerByEmail"}, {grant.URI, "Group"},
		} {
			switch {
			case f.value == "":
			case kind != "": // an earlier element has named the grantee already
				return nil, false
			default:
				kind = f.kind
			}
		}
		if kind == "" {
			return nil, false
		}
		if g.Grantee.Type != "" && g.Grantee.Type != kind {
			return nil, false
		}
		out = append(out, grant)
	}
	return out, true
}

// aclXML is the document of PutBucketAcl and PutObjectAcl.
type aclXML struct {
	Owner struct {
		ID string `xml:"ID"`
	} `xml:"Owner"`
	List grantsXML `xml:"AccessControlList"`
}

func (*aclXML) XMLRoot() string { return "AccessControlPolicy" }

// ParseACL reads an AccessControlPolicy document. It returns ErrMalformedACL when the document or a
// grantee is not valid.
func ParseACL(doc []byte) (GivenACL, error) {
	var in aclXML
	if err := DecodeXML(bytes.NewReader(doc), int64(len(doc)), &in); err != nil {
		if e, ok := errors.AsType[*Error](err); ok && e.Is(ErrMalformedXML) {
			// Keep the explanation that MalformedXML has appended to the standard message.
			explanation := strings.TrimPrefix(e.Message, ErrMalformedXML.Message)
			return GivenACL{}, ErrMalformedACL.With(ErrMalformedACL.Message + explanation)
		}
		return GivenACL{}, ErrMalformedACL
	}
	grants, ok := in.List.parse()
	if !ok {
		return GivenACL{}, ErrMalformedACL.With(ErrMalformedACL.Message + " " + badGrantee)
	}
	return GivenACL{OwnerID: in.Owner.ID, Grants: grants}, nil
}

const badGrantee = "A Grantee needs one of ID, EmailAddress or URI, and the xsi:type that belongs to it."
