package daemon

// These names are in the API of a release, so other programs may use them. ostor does not.

// OutlookMetric is the former name of [ConnectivityMetric].
//
// Deprecated: Use [ConnectivityMetric].
const OutlookMetric = ConnectivityMetric
