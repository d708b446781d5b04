package main

// Rules is the protocol. Each field is one rule, and a mutant breaks one of them. The comment of a
// field says what happens if it is true.
type Rules struct {
	// Rules of ownership.
	checkBeforeReply bool // check the deadline before each reply
	checkBeforeReuse bool // check the deadline before a block, a page or a log record is reused
	wait             bool // a claimer waits until no older owner can reply
	// waitFromClaim makes a claimer count its wait for the old owner from the moment when its claim
	// is durable, not from when the old owner became silent.
	waitFromClaim      bool
	lookUp             bool    // a renewal looks for newer claims
	lookUpAll          bool    // a renewal looks for all higher claims, not only for the next generation
	deadlineFromBegin  bool    // the deadline counts from the start of the renewal
	bootOrdered        bool    // only a higher boot number proves an owner's death, not any other number
	proofOfAll         bool    // all owners since the newest manifest need a proof of death, not only the last one
	drainBeforeRelease bool    // write the release after all I/O has returned
	clockDrift         float64 // clocks run up to this share too fast or too slow
	clockStops         bool    // the clock stops while a host is frozen, as in a paused virtual machine

	// Rules of lapses: what an owner does before it goes on after its deadline.
	listAfterLapse      bool // the owner looks for higher claims
	checkAfterLapse     bool // a step that has waited for a renewal checks the new deadline
	sameNonce           bool // the claim of the owner's generation must have the owner's nonce
	sameFile            bool // the claim of the owner's generation must be the very file that the owner has open
	changeBeforeListing bool // the owner changes the directory before it lists it, to avoid a cached listing

	// Rules of short leases and fences.
	shortLeases     bool // the run has short leases and fences; the other rules of this group matter only then
	repliesEndEarly bool // an owner with a short lease stops replying at the deadline that its claim announces
	waitForLongest  bool // a claimer waits for the longest lease of the former owners
	// checkAfterRenewal makes a step check the new deadline after it has waited for a renewal, if
	// the lease has not lapsed.
	checkAfterRenewal bool
	noticeShortSleeps bool // after a sleep without a lapse, an owner checks its claim as it does after a lapse
	confirmSession    bool // a renewal needs an answer of the storage, even if the listing is cached

	// Rules of files. To inherit files is to go on writing those of the previous generation.
	ownFiles       bool // each generation writes its own files
	inheritTimeout bool // inherit the previous generation's files after a timeout
	inheritBoot    bool // inherit the previous generation's files after a reboot
	inheritExit    bool // inherit the previous generation's files after an exit that the agent saw
	inheritOthers  bool // inherit the previous generation's files after a release on another host
	syncBeforeSeal bool // read the old log, sync it, read it again, and only then write the manifest
	manifestFirst  bool // serve only after the manifest is durable and the deadline was checked

	// Rules of caches. Another process of the host may have read any file at any time.
	readPastCache bool    // recovery reads logs, roots and manifests past the cache of the host
	dropCache     bool    // a read past the cache also drops the cell from the cache
	secondView    bool    // recovery reads a log or the roots twice: past the cache, and then through the cache
	readDropped   bool    // instead of reading past the cache, recovery drops the cache and reads as usual
	pagesInUse    float64 // the share of cached pages that are in use, and so can't be dropped
	secondLook    bool    // pages and blocks with a wrong checksum are read again past the cache
	highWater     bool    // a takeover refuses a log that is shorter than its owner has announced as durable
	// syncHighWater makes an owner sync the name of the file that announces how far its log is
	// durable. ostor does not do that.
	syncHighWater bool
}

// corrected returns the rules that ostor follows.
func corrected() Rules {
	return Rules{
		checkBeforeReply: true, checkBeforeReuse: true, wait: true, waitFromClaim: true, lookUp: true, lookUpAll: true,
		deadlineFromBegin: true, bootOrdered: true, proofOfAll: true, drainBeforeRelease: true, clockDrift: 0.02,
		listAfterLapse: true, checkAfterLapse: true, sameNonce: true, sameFile: true, changeBeforeListing: true,
		repliesEndEarly: true, waitForLongest: true, checkAfterRenewal: true, noticeShortSleeps: true,
		confirmSession: true,
		ownFiles:       true, syncBeforeSeal: true, manifestFirst: true,
		readPastCache: true, dropCache: true, secondView: true, secondLook: true, highWater: true,
	}
}

// asWritten returns the rules of the first design, in which the model found six errors. These rules
// have all six errors at once.
func asWritten() Rules {
	r := corrected()
	r.inheritExit = true
	r.inheritOthers = true
	r.bootOrdered = false
	r.proofOfAll = false
	r.syncBeforeSeal = false
	r.lookUpAll = false
	return r
}

// variant is the corrected rules with one change.
type variant struct {
	name   string
	change func(*Rules)
}

// correctVariants is the number of variants that are no mutants.
const correctVariants = 2

// variants begins with the corrected rules, with long and with short leases. The others are
// mutants, which the checkers must catch. The only exception is the mutant F5, which lets another
// host inherit files. That alone is harmless, because recovery reads past the cache.
var variants = []variant{
	{"corrected", func(*Rules) {}},
	{"short", func(r *Rules) { r.shortLeases = true }},
	{"aswritten", func(r *Rules) { *r = asWritten() }},
	{"a:no-deadline-check-before-reply", func(r *Rules) { r.checkBeforeReply = false }},
	{"b:no-wait", func(r *Rules) { r.wait = false }},
	{"c:wait-from-suspicion", func(r *Rules) { r.waitFromClaim = false }},
	{"d:shared-files", func(r *Rules) { r.ownFiles = false }},
	{"e:reuse-without-check", func(r *Rules) { r.checkBeforeReuse = false }},
	{"f:deadline-from-end-of-renewal", func(r *Rules) { r.deadlineFromBegin = false }},
	{"g:inherit-after-timeout", func(r *Rules) { r.inheritTimeout = true }},
	{"h:renewal-without-look-up", func(r *Rules) { r.lookUp = false }},
	{"i:clock-drift-25%", func(r *Rules) { r.clockDrift = 0.25 }},
	{"j:inherit-after-boot-change", func(r *Rules) { r.inheritBoot = true }},
	{"k:clock-stops-while-frozen", func(r *Rules) { r.clockStops = true }},
	{"l:release-without-drain", func(r *Rules) { r.drainBeforeRelease = false }},
	{"m:serve-before-manifest", func(r *Rules) { r.manifestFirst = false }},
	{"P1:go-on-without-listing", func(r *Rules) { r.listAfterLapse = false }},
	{"P2:renewal-from-before-the-pause-ends-the-lapse", func(r *Rules) { r.checkAfterLapse = false }},
	{"P3:go-on-by-the-name-of-the-claim", func(r *Rules) {
		r.sameNonce = false
		r.sameFile = false
	}},
	{"P4:go-on-by-the-nonce", func(r *Rules) { r.sameFile = false }},
	{"P5:go-on-by-a-cached-listing", func(r *Rules) { r.changeBeforeListing = false }},
	{"S1:short-claim-with-long-replies", func(r *Rules) {
		r.shortLeases = true
		r.repliesEndEarly = false
	}},
	{"S2:short-wait-for-a-long-lease", func(r *Rules) {
		r.shortLeases = true
		r.waitForLongest = false
	}},
	{"S3:any-renewal-ends-the-wait", func(r *Rules) {
		r.shortLeases = true
		r.checkAfterRenewal = false
	}},
	{"S4:short-sleep-goes-unnoticed", func(r *Rules) {
		r.shortLeases = true
		r.noticeShortSleeps = false
	}},
	{"S5:renewal-from-an-evicted-cache", func(r *Rules) {
		r.shortLeases = true
		r.confirmSession = false
	}},
	{"F1:inherit-after-seen-exit", func(r *Rules) { r.inheritExit = true }},
	{"F2:boot-differs-is-proof", func(r *Rules) { r.bootOrdered = false }},
	{"F3:proof-of-last-claim-only", func(r *Rules) { r.proofOfAll = false }},
	{"F4:seal-without-fsync", func(r *Rules) { r.syncBeforeSeal = false }},
	{"F5:inherit-by-another-host", func(r *Rules) { r.inheritOthers = true }},
	{"F6:renewal-looks-at-g+1-only", func(r *Rules) { r.lookUpAll = false }},
	{"C1:recovery-through-cache", func(r *Rules) {
		r.readPastCache = false
		r.highWater = false
	}},
	{"C2:recovery-through-cache-with-high-water", func(r *Rules) { r.readPastCache = false }},
	{"C3:as-C2-with-synced-high-water", func(r *Rules) {
		r.readPastCache = false
		r.syncHighWater = true
	}},
	{"C4:no-second-look", func(r *Rules) { r.secondLook = false }},
	{"C5:no-second-view-where-direct-reads-are-late", func(r *Rules) { r.secondView = false }},
	{"C6:second-view-through-a-full-cache", func(r *Rules) { r.dropCache = false }},
	{"C7:drop-the-cache-only", func(r *Rules) {
		r.readPastCache = false
		r.readDropped = true
		r.pagesInUse = 0.01
	}},
}
