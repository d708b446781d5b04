package console

import (
	"time"

	"ostor/gateway/admin"
	"ostor/gateway/limits"
	"ostor/internal/text/parse"
)

// sizesTime is how long the list of accounts spends at most on looking up their sizes.
const sizesTime = 3 * time.Second

// addSizes adds the size and the quota to the rows of accounts. The list is useful without them, so
// it leaves out what the user may not read, and what the name servers do not report in time.
func (req *request) addSizes(rows []accountRow) {
	var defaults limits.Defaults
	withQuotas := req.manage("GET", "/defaults", nil, &defaults) == nil
	withSizes := true
	begin := time.Now()
	for i := range rows {
		row := &rows[i]
		// A row with an owner is that of a user or role, and not of an account.
		if row.Owner != "" {
			continue
		}
		if withQuotas {
			row.Quota = quotaText(row.Limits.Values(&defaults.User).Bytes)
		}
		// After one failure, or once the time is up, the remaining rows get no size.
		if !withSizes {
			continue
		}
		var used admin.UserUsage
		err := req.manage("GET", userPath(row.ID)+"/usage", nil, &used)
		if err == nil {
			row.Size = parse.DecimalSize.Format(used.TotalBytes)
		}
		withSizes = err == nil && time.Since(begin) < sizesTime
	}
}

// quotaText formats a quota for people. A quota of 0 means that there is none.
func quotaText(bytes int64) string {
	if bytes == 0 {
		return "none"
	}
	return parse.DecimalSize.Format(bytes)
}
