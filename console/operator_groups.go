package console

import (
	"cmp"
	"errors"
	"net/url"
	"slices"
	"strings"

	"ostor/gateway/account"
	"ostor/gateway/admin"
	"ostor/internal/fault"
	"ostor/internal/s3client"
)

// An operator group gives one policy to accounts, users and roles anywhere in the store. The
// management API calls it a group.

const operatorGroupsSection, operatorGroupsURL = "Operator groups", "./admin/operator-groups"

func (req *request) listOperatorGroups() error {
	names, err := req.operatorGroups()
	if err != nil {
		return err
	}
	return req.show("operator-groups", operatorGroupsSection, operatorGroupsSection, names)
}

// operatorGroups returns the names of all operator groups, sorted without regard to case.
func (req *request) operatorGroups() (names []string, _ error) {
	for after := ""; ; {
		var page admin.GroupPage
		if err := req.manage("GET", withParams("/groups", "after", after), nil, &page); err != nil {
			return nil, err
		}
		for i := range page.Groups {
			names = append(names, page.Groups[i].Name)
		}
		after = page.Next
		if after == "" {
			slices.SortStableFunc(names, compareFolded)
			return names, nil
		}
	}
}

func compareFolded(a, b string) int { return strings.Compare(strings.ToLower(a), strings.ToLower(b)) }

// operatorGroupPage is the page of an operator group, also of one that does not exist yet.
type operatorGroupPage struct {
	Name       string
	Policy     policyPart
	Identities []navItem
	More, New  bool
}

// newGroupPolicy is the policy that a new operator group starts with. It allows reading everything.
// People find it easier to change a policy than to write one.
const newGroupPolicy = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow",` +
	`"Action":["s3:GetObject","s3:ListBucket","s3:ListAllMyBuckets"],"Resource":"*"}]}`

// operatorGroupURL returns the page of an operator group. Browsers remove the segments "." and ".."
// from a path, so a group with one of these two names is named in the query instead.
func operatorGroupURL(name string) string {
	if isDots(name) {
		return withParams(operatorGroupsURL+"/-", "name", name)
	}
	return operatorGroupsURL + "/" + url.PathEscape(name)
}

// operatorGroup returns the operator group that the request is about.
func (req *request) operatorGroup() string {
	return cmp.Or(req.r.URL.Query().Get("name"), req.r.PathValue("group"))
}

// showOperatorGroup shows an operator group with its policy and its members. If the group does not
// exist, the page is the form that creates it.
func (req *request) showOperatorGroup() error {
	p := &operatorGroupPage{Name: req.operatorGroup(), Policy: req.policyPart(indented(newGroupPolicy))}
	var g account.Group
	err := req.manage("GET", "/groups/"+s3client.Segment(p.Name), nil, &g)
	if errors.Is(err, fault.NotFound) {
		p.New = true
		return req.show("operator-group", operatorGroupsSection, "New operator group", p)
	}
	if err != nil {
		return err
	}
	p.Policy = req.policyPart(indented(string(g.Policy)))
	var users admin.UserPage
	if err := req.manage("GET", withParams("/users", "group", p.Name), nil, &users); err != nil {
		return err
	}
	names := fullNames{}
	for i := range users.Users {
		u := &users.Users[i]
		p.Identities = append(p.Identities, navItem{Text: names.of(req, u), URL: operatorURL(*u)})
	}
	slices.SortFunc(p.Identities, func(a, b navItem) int { return compareFolded(a.Text, b.Text) })
	p.More = users.Next != ""
	return req.show("operator-group", operatorGroupsSection, p.Name, p)
}

// changeOperatorGroup saves the policy of an operator group, and creates the group if it does not
// exist yet. Other forms delete the group, or only check the typed policy.
func (req *request) changeOperatorGroup() error {
	if err := req.readForm(); err != nil {
		return err
	}
	name := req.operatorGroup()
	path := "/groups/" + s3client.Segment(name)
	switch req.r.PostForm.Get("do") {
	case "check-policy":
		return req.fragment("operator-group", "explained", req.policyPart(req.r.PostForm.Get("policy")))
	case "delete":
		if err := req.manage("DELETE", path, nil, nil); err != nil {
			return err
		}
		return req.done(operatorGroupsURL, "Operator group "+name+" deleted.")
	}
	doc, err := req.readOwnPolicy()
	if err != nil {
		return err
	}
	if err := req.manage("PUT", path, map[string]any{"policy": doc}, nil); err != nil {
		return err
	}
	return req.done(operatorGroupURL(name), "Operator group saved.")
}
