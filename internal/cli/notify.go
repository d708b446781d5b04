package cli

import "ostor/internal/base/systemd"

// NotifyReady tells systemd that a service of Type=notify is ready. Without systemd it does
// nothing.
func NotifyReady() { systemd.Ready() }
