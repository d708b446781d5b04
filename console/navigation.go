package console

import (
	"slices"
	"strings"

	"ostor/internal/iam/adminpolicy"
)

// navItem is a link of the navigation, or a heading.
type navItem struct {
	Heading         string
	Icon, Text, URL string
	On              bool // the open page belongs to this item, which is highlighted
}

// navigation returns the links that the user can use.
func (req *request) navigation(section string) []navItem {
	var items []navItem
	if req.hasOverview() {
		items = append(items, navItem{Icon: "gauge", Text: "Overview", URL: "./"})
	}
	items = append(items, navItem{Icon: "bucket", Text: "Buckets", URL: bucketsURL},
		navItem{Icon: "eye", Text: "Requests", URL: "./requests"})
	items = appendSection(items, "Operator", req.operatorPages())
	items = appendSection(items, "Your account", req.ownAccountPages())
	return marked(items, section)
}

// appendSection adds a heading and its links to the navigation, unless there are no links.
func appendSection(items []navItem, heading string, links []navItem) []navItem {
	if len(links) == 0 {
		return items
	}
	return slices.Concat(items, []navItem{{Heading: heading}}, links)
}

// ownAccountPages returns the links to those pages of the user's own account that the user is
// offered.
func (req *request) ownAccountPages() (links []navItem) {
	// These pages need a gateway that can run IAM transactions in the user's own account.
	if _, ok := req.Gateway.(selfService); !ok {
		return nil
	}
	managesOwnKeys := req.who.Profile != nil && req.who.Profile.OwnKeys
	if req.offersOwn("iam:ListAccessKeys") || managesOwnKeys {
		links = append(links, navItem{Icon: "key", Text: ownKeys.section, URL: ownKeys.url})
	}
	for _, kind := range listedKinds {
		if req.offersOwn("iam:" + kind.ListAction()) {
			links = append(links, ownAccount.kind(kind).link())
		}
	}
	return links
}

// operatorLinks are the operator's pages, each with the action that a user needs to see its link.
var operatorLinks = []struct {
	action adminpolicy.Action
	navItem
}{
	{adminpolicy.ListAccounts, navItem{Icon: "users", Text: accountsSection, URL: accountsURL}},
	{adminpolicy.ListPolicies, navItem{Icon: "group", Text: operatorGroupsSection, URL: operatorGroupsURL}},
	{adminpolicy.GetCluster, navItem{Icon: "server", Text: "Cluster", URL: "./admin"}},
	{adminpolicy.ListBackups, navItem{Icon: "archive", Text: "Backups", URL: "./admin/backups"}},
	{adminpolicy.GetCluster, navItem{Icon: "history", Text: "Jobs", URL: "./admin/jobs"}},
	{adminpolicy.GetUsage, navItem{Icon: "chart", Text: "Usage", URL: "./admin/usage"}},
	{adminpolicy.ListEventTargets, navItem{Icon: "bell", Text: "Events", URL: "./admin/events"}},
	{adminpolicy.GetSettings, navItem{Icon: "settings", Text: "Settings", URL: clusterSettingsURL}},
	{adminpolicy.GetAuditLog, navItem{Icon: "log", Text: "Audit log", URL: "./admin/audit"}},
}

// operatorPages returns the links to those pages of the operator that the user may see.
func (req *request) operatorPages() (links []navItem) {
	for _, page := range operatorLinks {
		if req.may(page.action) {
			links = append(links, page.navItem)
		}
	}
	return links
}

// marked highlights the item whose text equals section, without regard to case. It returns all
// items.
func marked(items []navItem, section string) []navItem {
	for i := range items {
		items[i].On = strings.EqualFold(items[i].Text, section)
	}
	return items
}
